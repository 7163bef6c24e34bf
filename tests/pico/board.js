// A Pico around the chip of rp2040js: power, resets, pins, and what is seen of them.
'use strict';
const crypto = require('crypto');
const { RP2040, ConsoleLogger, LogLevel, GPIOPinState } = require('rp2040js');
const { Flash } = require('./flash');
const { Uart } = require('./uart');
const { UsbHost } = require('./usb');

const RESET_PINS = [18, 19, 20];
const [VBUS_PIN, LED_PIN] = [24, 25];
const [WATCHDOG, SYST_CVR, HARD_FAULT] = [0x40058, 0x18, 3];

class Board {
  constructor(image) {
    this.cables = [0, 1, 2].map(() => ({ toBoard: [], fromBoard: [] }));
    this.state = { starts: [], pulses: [], isLit: false, blinks: 0, usb: null, answers: [] };
    this.flash = new Flash(() => (this.reset = 'cut'));
    this.flash.load(image);
    this.hostMode = 'reading';
    this.restart('power');
  }

  // Every reset makes a new chip. One by the watchdog keeps memory and the watchdog's notes.
  restart(cause) {
    const [old, chip] = [this.chip, new RP2040()];
    RESET_PINS.forEach((_, line) => this.driveLine(line, false));
    Object.assign(this, { chip, reset: null, isAsleep: false });
    chip.logger = new ConsoleLogger(LogLevel.Error, true);
    const watchdog = chip.peripherals[WATCHDOG];
    watchdog.onWatchdogTrigger = () => {
      watchdog.alarm.enable = false;
      this.reset = 'watchdog';
    };
    if (cause === 'watchdog') {
      const { reason, scratchData } = old.peripherals[WATCHDOG];
      Object.assign(watchdog, { reason, scratchData });
      chip.sram.set(old.sram);
    } else {
      crypto.randomFillSync(chip.sram);
    }
    // A cleared SysTick goes on from its reload value; rp2040js takes the largest one.
    const write = chip.ppb.writeUint32.bind(chip.ppb);
    chip.ppb.writeUint32 = (at, value) =>
      at === SYST_CVR ? chip.ppb.systickTimer.set(chip.ppb.systickReload) : write(at, value);
    this.connectPins();
    this.ports = [0, 1].map((at) => new Uart(chip, at, this.cables[at], this.state.answers));
    this.ports.push(new UsbHost(chip, this.cables[2], this.state));
    this.setHost(this.hostMode);
    this.isRunning = this.flash.boot(chip);
    this.state.starts.push(this.isRunning ? cause : 'boot mode');
  }

  connectPins() {
    const { gpio } = this.chip;
    RESET_PINS.forEach((pin, line) =>
      gpio[pin].addListener((level) => {
        const isHigh = level === GPIOPinState.High || level === GPIOPinState.InputPullUp;
        gpio[pin].setInputValue(isHigh);
        this.driveLine(line, isHigh);
      }),
    );
    gpio[LED_PIN].addListener((level) => {
      this.state.isLit = level === GPIOPinState.High;
      this.state.blinks += this.state.isLit;
    });
  }

  driveLine(line, isActive) {
    const now = this.chip?.clock.nanos / 1e6;
    const pulse = this.state.pulses.find((it) => it.port === line + 1 && it.ms === null);
    if (isActive && !pulse) this.state.pulses.push({ port: line + 1, since: now, ms: null });
    if (!isActive && pulse) pulse.ms = Math.round(now - pulse.since);
  }

  setHost(mode) {
    this.hostMode = mode;
    this.chip.gpio[VBUS_PIN].setInputValue(mode !== 'dead');
    this.ports[2].setMode(mode);
  }

  // The processor executes nothing any more.
  hang() {
    this.isRunning = false;
  }

  fault() {
    this.isAsleep = false;
    this.chip.core.exceptionEntry(HARD_FAULT);
  }

  // Runs for so many nanoseconds, or until it is time to look at the cables. Returns how long.
  run(span) {
    const { chip } = this;
    const { core, clock } = chip;
    const begun = clock.nanos;
    this.ports.forEach((port) => port.wake());
    for (let steps = 0; steps < 50000 && clock.nanos < begun + span && !this.reset; steps++) {
      // rp2040js would take an interrupt that ends a sleep even while interrupts are disabled.
      this.isAsleep &&= !core.pendingSystick && !(core.pendingInterrupts & core.enabledInterrupts);
      if (this.isAsleep || !this.isRunning) {
        const left = Math.ceil(begun + span - clock.nanos);
        clock.tick(clock.nextAlarm ? Math.min(Math.ceil(clock.nanosToNextAlarm), left) : left);
      } else {
        const cycles = core.executeInstruction();
        this.isAsleep = core.waiting;
        core.waiting = false;
        clock.tick((cycles * 1e9) / chip.clkSys);
      }
    }
    const passed = clock.nanos - begun;
    if (this.reset) this.restart(this.reset);
    return passed;
  }
}

module.exports = { Board };
