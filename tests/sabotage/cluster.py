"""A running scene, seen from outside: what its nodes say, and what its clients get."""

import json
import socket
import subprocess

from hosts import Host, NotPlayed, Switch, log
from scenes import START, START_WITNESS, WITNESS_FILE

INSTALL = """
ln -sf /mnt/programs/lifesign* /usr/local/sbin
cp /mnt/mocks/web /mnt/mocks/fence_mock /usr/local/sbin
cp /mnt/mocks/nginx.conf /etc/nginx
mkdir -p /etc/lifesign /var/lib/lifesign /srv/www
mount -t tmpfs -o mode=700 none /etc/lifesign
mount -t tmpfs -o mode=755,size=8m none /var/lib/lifesign
echo welcome >/srv/www/index.html
"""
# A client is served if so many exchanges in a row succeed, which heavy loss prevents.
EXCHANGES = 6
# Seconds: less than TCP and ARP wait before they repeat a request.
CONNECT_TIMEOUT = 0.9
ANSWER_TIMEOUT = 5


class Cluster:
    def __init__(self, scene, programs):
        self.scene = scene
        self.program = f"{programs}/lifesign"
        switch = Switch(programs)
        self.hosts = {name: Host(name, networks, switch) for name, networks in scene.hosts.items()}
        for host in self.hosts.values():
            host.run(INSTALL)
        self.hosts["switch"] = switch
        # The nodes whose daemons must answer.
        self.running = list(scene.nodes)
        self.statuses = {}
        self.last_said = None
        for names, script in scene.setup:
            for name in names.split():
                self.hosts[name].run(script)

    def start(self):
        self.hosts["alpha"].run("lifesign keygen /mnt/key >/dev/null")
        if witness := self.hosts.get("witness"):
            witness.write("/etc/lifesign-witness.toml", WITNESS_FILE)
            witness.run("lifesign keygen --for-witness 1 --output /etc/lifesign/key /mnt/key")
            witness.run(START_WITNESS)
        for name in self.running:
            self.hosts[name].write("/etc/lifesign.toml", self.scene.configuration())
            self.hosts[name].run(f"cp -p /mnt/key /etc/lifesign/key; {START}")

    def run(self, name, script):
        log(f"on {name}: {script}")
        self.hosts[name].run(script)

    def crash(self, name):
        log(f"{name} crashes")
        self.hosts[name].crash()
        self.running = [other for other in self.running if other != name]
        for host, script in self.scene.after_crash:
            self.run(host, script)

    def rehearse(self):
        """Returns the exit status."""
        log("lifesign rehearse")
        return self.hosts[self.running[0]].attempt("lifesign rehearse")

    def status(self, name):
        control = f"/proc/{self.hosts[name].pid}/root/run/lifesign/control"
        done = subprocess.run([self.program, "status", "--json", "--control", control],
                              capture_output=True, text=True)
        if not done.stdout:
            raise NotPlayed(f"the daemon of {name} does not answer: {done.stderr.strip()}")
        return json.loads(done.stdout)

    def is_listening(self):
        try:
            return bool(self.look())
        except NotPlayed:
            return False

    def look(self):
        """Returns the verdict of each running node. The methods below tell more of this look."""
        self.statuses = {name: self.status(name) for name in self.running}
        if self.said() != self.last_said:
            self.last_said = self.said()
            log(self.last_said)
        return {name: it["summary"]["verdict"] for name, it in self.statuses.items()}

    def said(self):
        return " | ".join(f"{name} says {it['summary']['verdict']}: {it['summary']['why']}"
                          for name, it in self.statuses.items())

    def holding(self):
        """Returns the node that says it is the holder, and its token."""
        for name, status in self.statuses.items():
            group = status["groups"][0]
            if group["holder"] == name:
                return name, group["token"]
        return None, None

    def are_in_contact(self, one, other):
        def hears(name, peer):
            peers = self.statuses[name]["peers"]
            return any(it["name"] == peer and it["state"] == "alive" for it in peers)

        return hears(one, other) and hears(other, one)

    def unverified(self):
        """Returns the conditions that every node shows as unverified."""
        return set.intersection(*(
            {(it["node"], it["kind"], it["subject"])
             for it in status.get("evidence", {}).get("conditions", [])
             if it["state"] == "unverified"} for status in self.statuses.values()))

    def unserved(self):
        """Returns the clients that are not served, with fresh neighbour caches on their way."""
        for name in ["near", "router"]:
            self.hosts[name].run("ip neighbour flush all")
        return [f"{name} at {target}" for name, target in self.scene.clients
                if not all(self.exchange(name, target) for _ in range(EXCHANGES))]

    def exchange(self, name, target):
        port, request, answer = self.scene.exchange
        family = socket.AF_INET6 if ":" in target else socket.AF_INET
        try:
            with self.hosts[name].socket(family) as client:
                client.settimeout(CONNECT_TIMEOUT)
                client.connect((target, port))
                client.settimeout(ANSWER_TIMEOUT)
                client.sendall(request)
                return answer in client.makefile("rb").read()
        except OSError:
            return False
