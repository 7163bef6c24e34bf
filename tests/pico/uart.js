// A line of 115200 baud at a UART, and the PL011's FIFO levels and timeout, which rp2040js lacks.
'use strict';
const assert = require('assert');

const BAUD = 115200;
const BYTE_TIME = 10e9 / BAUD;
const [FIFO_LEN, LEVEL] = [32, 16];
const [UARTFR, TXFF, RXINTR, TXINTR, RTINTR] = [0x18, 1 << 5, 1 << 4, 1 << 5, 1 << 6];

class Uart {
  // `answers` gets the microseconds from the end of a message to the next byte that is sent.
  constructor(chip, number, cable, answers) {
    const uart = chip.uart[number];
    Object.assign(this, { chip, uart, cable, answers, fifo: [], hasDrained: false });
    this.receiver = chip.clock.createAlarm(() => this.receive());
    this.sender = chip.clock.createAlarm(() => this.send());
    this.timeout = chip.clock.createAlarm(() => this.interrupt((this.isQuiet = true)));
    const read = uart.readUint32.bind(uart);
    uart.readUint32 = (at) => read(at) | (at === UARTFR && this.fifo.length >= FIFO_LEN ? TXFF : 0);
    uart.checkInterrupts = () => this.interrupt();
    uart.onByte = (byte) => this.write(byte);
  }

  wake() {
    if (this.isReceiving || this.cable.toBoard.length === 0) return;
    this.isReceiving = true;
    this.receiver.schedule(BYTE_TIME);
  }

  receive() {
    const byte = this.cable.toBoard.shift();
    Object.assign(this, { isReceiving: false, isQuiet: false });
    this.ended = byte === 0 && this.fifo.length === 0 ? this.chip.clock.nanos : null;
    if (this.uart.enabled) this.uart.feedByte(byte);
    this.timeout.schedule(3.2 * BYTE_TIME);
    this.wake();
  }

  write(byte) {
    assert(Math.abs(this.uart.baudRate / BAUD - 1) < 0.01, `${this.uart.baudRate} baud`);
    assert(this.fifo.length < FIFO_LEN, 'a full FIFO is written to');
    if (this.ended) this.answers.push(Math.round((this.chip.clock.nanos - this.ended) / 1000));
    if (this.answers.length > 50) this.answers.shift();
    this.ended = null;
    if (this.fifo.push(byte) === 1) this.sender.schedule(BYTE_TIME);
    this.hasDrained &&= this.fifo.length <= LEVEL;
    this.interrupt();
  }

  send() {
    this.cable.fromBoard.push(this.fifo.shift());
    this.hasDrained ||= this.fifo.length === LEVEL;
    if (this.fifo.length > 0) this.sender.schedule(BYTE_TIME);
    this.interrupt();
  }

  interrupt() {
    const { uart, chip } = this;
    const waiting = uart.rxFIFO.itemCount;
    const received = (waiting >= LEVEL ? RXINTR : 0) | (waiting > 0 && this.isQuiet ? RTINTR : 0);
    const isRaised = ((received | (this.hasDrained ? TXINTR : 0)) & uart.interruptMask) !== 0;
    // One that the program has set pending stays so until its handler runs.
    if (isRaised || chip.core.IPSR === 16 + uart.irq) chip.setInterrupt(uart.irq, isRaised);
  }
}

module.exports = { Uart };
