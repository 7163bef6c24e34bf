// The flash chip, and what the boot ROM does with it (RP2040 datasheet, 2.8); rp2040js has no ROM.
'use strict';
const assert = require('assert');
const crypto = require('crypto');

const [XIP, PAGE, SECTOR] = [0x10000000, 256, 4096];
// The longest times of a W25Q16JV, in nanoseconds.
const [PROGRAM_TIME, ERASE_TIME] = [3e6, 400e6];
const [SSI, SSI_DR0, READ_UNIQUE_ID] = [0x18000, 0x60, 0x4b];
const [BKPT, BX_LR] = [0xbe00, 0x4770];

class Flash {
  constructor(cutPower) {
    Object.assign(this, { cutPower, budget: Infinity, isWorn: false, id: crypto.randomBytes(8) });
    this.erases = 0;
    this.bytes = new Uint8Array(2 << 20).fill(0xff);
  }

  // Takes the blocks of a UF2 file. The ROM knows a sector by the numbers of its blocks.
  load(image) {
    const erased = new Set();
    for (let at = 0; at < image.length; at += 512) {
      const [to, sector] = [image.readUInt32LE(at + 12) - XIP, image.readUInt32LE(at + 20) >> 4];
      if (!erased.has(sector)) this.bytes.fill(0xff, to & -SECTOR, (to & -SECTOR) + SECTOR);
      erased.add(sector);
      image.subarray(at + 32, at + 32 + PAGE).forEach((byte, n) => (this.bytes[to + n] &= byte));
    }
  }

  // Starts the second stage from RAM if its CRC is right, and returns whether it is.
  boot(chip) {
    const view = new DataView(this.bytes.buffer);
    Object.assign(chip, { flash: this.bytes, flashView: view });
    this.provideRom(chip);
    this.provideId(chip.peripherals[SSI]);
    chip.sram.set(this.bytes.subarray(0, PAGE), 0x41f00);
    Object.assign(chip.core, { SP: 0x20041f00, LR: 0, PC: 0x20041f00 });
    let crc = -1;
    for (const byte of this.bytes.subarray(0, PAGE - 4)) {
      crc ^= byte << 24;
      for (let bit = 0; bit < 8; bit++) crc = crc < 0 ? (crc << 1) ^ 0x04c11db7 : crc << 1;
    }
    return crc === view.getInt32(PAGE - 4, true);
  }

  // Each function of the ROM is a breakpoint and a return.
  provideRom(chip) {
    const { core, clock } = chip;
    const address = (number) => 0x101 + 4 * number;
    const withoutXip = (work) => (...values) => {
      assert(core.PM && core.LR >= 0x20000000, 'flash is changed while it could be read');
      work(...values);
    };
    const functions = {
      lookup: (_, code) => {
        const name = String.fromCharCode(code & 255, code >> 8);
        assert(name in functions, `the ROM has no function ${name} here`);
        core.registers[0] = address(Object.keys(functions).indexOf(name));
      },
      C4: (to, from, count) => {
        for (let at = 0; at < count; at++) chip.writeUint8(to + at, chip.readUint8(from + at));
      },
      RE: withoutXip((at, count) => {
        assert(at % SECTOR === 0 && count % SECTOR === 0);
        this.erases += count / SECTOR;
        this.change(at, count, () => 0xff);
        clock.tick((ERASE_TIME * count) / SECTOR);
      }),
      RP: withoutXip((at, from, count) => {
        assert(at % PAGE === 0 && count % PAGE === 0 && from >= 0x20000000);
        this.change(at, count, (old, n) => old & chip.readUint8(from + n));
        clock.tick((PROGRAM_TIME * count) / PAGE);
      }),
      ...Object.fromEntries(['IF', 'EX', 'FC', 'CX'].map((name) => [name, withoutXip(() => {})])),
    };
    const rom = new Uint16Array(chip.bootrom.buffer);
    rom[0x18 / 2] = address(0);
    Object.keys(functions).forEach((_, n) => rom.set([BKPT | n, BX_LR], address(n) >> 1));
    chip.onBreak = (number) => Object.values(functions)[number](...core.registers);
  }

  provideId(ssi) {
    let answer = [];
    const [read, write] = [ssi.readUint32.bind(ssi), ssi.writeUint32.bind(ssi)];
    ssi.readUint32 = (at) => (at === SSI_DR0 && answer.length > 0 ? answer.shift() : read(at));
    ssi.writeUint32 = (at, value) => {
      if (at === SSI_DR0 && (value & 255) === READ_UNIQUE_ID) answer = [0, 0, 0, 0, ...this.id];
      write(at, value);
    };
  }

  change(start, count, changed) {
    for (let n = 0; n < count && !this.isWorn; n++) {
      const byte = changed(this.bytes[start + n], n);
      if (byte !== this.bytes[start + n] && this.budget-- === 0) {
        this.budget = Infinity;
        this.cutPower();
        return;
      }
      this.bytes[start + n] = byte;
    }
  }
}

module.exports = { Flash };
