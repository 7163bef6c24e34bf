// A USB host with a driver for serial ports. It takes a packet only when it wants one; the host of
// rp2040js takes each at once.
'use strict';
const assert = require('assert');

// The bits of an endpoint's buffer control (RP2040 datasheet, 4.1.2.5).
const [LENGTH, AVAILABLE, DATA1, FULL] = [0x3ff, 1 << 10, 1 << 13, 1 << 15];
const [PULLUP_EN, CONNECTED] = [1 << 16, 1 << 16];
const [SET_ADDRESS, GET_DESCRIPTOR, SET_CONFIGURATION] = [5, 6, 9];
const [DEVICE, CONFIGURATION, STRING, INTERFACE, ENDPOINT] = [1, 2, 3, 4, 5];
const PACKET = 64;
// Erratum RP2040-E15.
const LONGEST_BULK_IN = 50;
const POLL_TIME = 125e3;
// A flood at full speed would make the emulator slower than real time.
const FLOOD_TIME = 2e6;

class UsbHost {
  constructor(chip, cable, state) {
    Object.assign(this, { chip, usb: chip.usbCtrl, cable, state, mode: 'dead' });
    this.usb.DPRAMUpdated = () => {};
    const poll = chip.clock.createAlarm(() => {
      if (this.mode !== 'dead') this.driver.next();
      poll.schedule(this.mode === 'flooding' ? FLOOD_TIME : POLL_TIME);
    });
    poll.schedule(POLL_TIME);
  }

  setMode(mode) {
    if (this.mode === 'dead') [this.driver, this.state.usb] = [this.drive(), null];
    this.mode = mode;
  }

  wake() {
    this.state.isPulledUp = Boolean(this.usb.sieCtrl & PULLUP_EN);
    if (this.mode === 'dead' || !this.state.usb) this.cable.toBoard.length = 0;
  }

  *drive() {
    const [input, output] = yield* this.enumerate();
    let transfer = [];
    for (;;) {
      const packet = this.mode === 'deaf' ? null : this.take(input);
      assert(!(packet?.length > LONGEST_BULK_IN), 'this packet can hang the controller');
      transfer.push(...(packet ?? []));
      if (packet?.length < PACKET) this.cable.fromBoard.push(...transfer.splice(0));
      const waiting = this.mode === 'flooding' ? Array(PACKET).fill(0x55) : this.cable.toBoard;
      if (waiting.length > 0 && this.give(output, waiting.slice(0, PACKET))) waiting.splice(0, PACKET);
      yield;
    }
  }

  // Returns the bulk endpoints.
  *enumerate() {
    while (!(this.usb.sieCtrl & PULLUP_EN)) yield;
    let isReset = false;
    this.usb.onResetReceived = () => (isReset = true);
    this.usb.sieStatus |= CONNECTED;
    this.usb.resetDevice();
    while (!isReset) yield;
    // The time in which a device recovers (USB 2.0, 9.2.6.2).
    for (let waited = 0; waited < 10e6; waited += POLL_TIME) yield;
    this.toggles = new Map();
    yield* this.request(SET_ADDRESS, 1);
    const device = yield* this.request(GET_DESCRIPTOR, DEVICE << 8, 0, 18);
    const strings = [];
    for (const index of device.subarray(14, 17)) {
      const string = yield* this.request(GET_DESCRIPTOR, (STRING << 8) | index, 0x409, 255);
      strings.push(string.toString('utf16le', 2));
    }
    const parts = [];
    let rest = yield* this.request(GET_DESCRIPTOR, CONFIGURATION << 8, 0, 255);
    for (; rest.length > 0; rest = rest.subarray(rest[0])) parts.push(rest);
    yield* this.request(SET_CONFIGURATION, 1);
    const classes = parts.filter((it) => it[1] === INTERFACE).map((it) => [...it.subarray(5, 8)]);
    this.state.usb = { name: strings.join('_'), classes };
    const bulk = parts.filter((it) => it[1] === ENDPOINT && it[3] === 2).map((it) => it[2]);
    return [bulk.find((it) => it & 0x80) & 15, bulk.find((it) => !(it & 0x80))];
  }

  *request(request, value, index = 0, length = 0) {
    const words = Uint16Array.of((request << 8) | (length > 0 ? 0x80 : 0), value, index, length);
    this.usb.sendSetupPacket(new Uint8Array(words.buffer));
    const answer = [];
    for (let packet; !(packet?.length < PACKET); answer.push(...(packet ?? []))) {
      yield;
      packet = this.take(0);
    }
    yield;
    while (length > 0 && !this.give(0, [])) yield;
    // A device has 2 ms to take its address (9.2.6.3).
    for (let waited = 0; waited < 2e6; waited += POLL_TIME) yield;
    return Buffer.from(answer);
  }

  // Returns the packet that an endpoint has for the host, if it has one.
  take(endpoint) {
    const control = this.complete(endpoint, false, (control) => control & ~FULL);
    const at = this.usb.getEndpointBufferOffset(endpoint, false);
    return control && this.chip.usbDPRAM.slice(at, at + (control & LENGTH));
  }

  // Returns whether an endpoint takes a packet.
  give(endpoint, bytes) {
    const isTaken = this.complete(endpoint, true, (it) => (it & ~LENGTH) | FULL | bytes.length);
    if (isTaken) this.chip.usbDPRAM.set(bytes, this.usb.getEndpointBufferOffset(endpoint, true));
    return isTaken;
  }

  // Hands a buffer back to the device if the controller has it, and returns its control as it was.
  complete(endpoint, isOut, changed) {
    const [view, at] = [this.chip.usbDPRAMView, 0x80 + 8 * endpoint + (isOut ? 4 : 0)];
    const control = view.getUint32(at, true);
    if (!(control & AVAILABLE)) return null;
    const toggle = this.toggles.get(at) ?? 0;
    assert(endpoint === 0 || (control & DATA1) === toggle, 'DATA0 and DATA1 do not alternate');
    this.toggles.set(at, toggle ^ DATA1);
    view.setUint32(at, changed(control & ~AVAILABLE), true);
    this.usb.indicateBufferReady(endpoint, isOut);
    return control;
  }
}

module.exports = { UsbHost };
