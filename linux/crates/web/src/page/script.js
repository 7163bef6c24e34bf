
"use strict";
(() => {
  const lost = document.getElementById("lost");
  let source = null;
  let heard = Date.now();
  let opened = heard;
  const isOpen = new Map();

  // Changes only what differs, so that focus, selection and screen readers stay where they are.
  const adapt = (old, now) => {
    if (old.nodeType !== now.nodeType || old.nodeName !== now.nodeName) {
      old.replaceWith(now);
      return;
    }
    if (old.nodeType !== Node.ELEMENT_NODE) {
      if (old.data !== now.data) old.data = now.data;
      return;
    }
    for (const { name } of [...old.attributes]) {
      if (!now.hasAttribute(name)) old.removeAttribute(name);
    }
    for (const { name, value } of now.attributes) {
      if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    }
    const olds = [...old.childNodes];
    const nows = [...now.childNodes];
    nows.forEach((child, at) => (at < olds.length ? adapt(olds[at], child) : old.append(child)));
    olds.slice(nows.length).forEach((child) => child.remove());
  };

  const show = (event) => {
    heard = Date.now();
    lost.hidden = true;
    const now = new DOMParser().parseFromString(event.data, "text/html").querySelector("main");
    const old = document.querySelector("main");
    // What the reader has unfolded stays so, also if it moves on the page or is gone for a while.
    for (const fold of old.querySelectorAll("details")) isOpen.set(fold.dataset.key, fold.open);
    for (const fold of now.querySelectorAll("details")) fold.open = isOpen.get(fold.dataset.key);
    adapt(old, now);
    document.title = now.dataset.title || document.title;
  };

  const follow = () => {
    if (source) source.close();
    source = null;
    if (document.hidden) return;
    opened = heard = Date.now();
    source = new EventSource("events");
    source.onmessage = show;
  };

  // A browser has few connections for all its windows: who does not look needs none.
  document.addEventListener("visibilitychange", follow);
  setInterval(() => {
    if (document.hidden || Date.now() - heard < 5000) return;
    if (lost.hidden) {
      lost.textContent = `No connection since ${new Date(heard).toLocaleTimeString()}: this is old.`;
      lost.hidden = false;
      document.title = "No connection: lifesign";
    }
    // A connection that was cut looks open for minutes.
    if (Date.now() - opened >= 5000) {
      const since = heard;
      follow();
      heard = since;
    }
  }, 1000);
  follow();

  const form = document.querySelector("form");
  if (form) {
    form.addEventListener("submit", async (event) => {
      event.preventDefault();
      const [what, group] = [...form.querySelectorAll("select")].map((it) => it.selectedOptions[0].text);
      if (!confirm(`${group}: ${what}?`)) return;
      const said = form.querySelector("output");
      said.textContent = "asking the daemon";
      try {
        const body = new URLSearchParams(new FormData(form));
        // `form.action` would be the field with that name.
        const answer = await fetch(form.getAttribute("action"), { method: "POST", body });
        said.textContent = await answer.text();
      } catch {
        said.textContent = "no answer: it is not known whether this was done";
      }
    });
  }
})();
