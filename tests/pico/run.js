// Runs a UF2 image on an emulated Raspberry Pi Pico, in step with this machine's clock:
//
//   NODE_PATH=target/tools/node_modules node tests/pico/run.js IMAGE.uf2 DIRECTORY
//
// The sockets port1 and port2 in DIRECTORY are the UARTs, and port3 is USB. Each line on the socket
// `control` is one of COMMANDS, and is answered by the state in one line of JSON.
'use strict';
const fs = require('fs');
const net = require('net');
const { Board } = require('./board');

const [image, directory] = process.argv.slice(2);
const board = new Board(fs.readFileSync(image));

const COMMANDS = {
  state: () => {},
  'power-cycle': () => board.restart('power'),
  // Power fails once so many more bytes have changed in flash.
  'cut-after': (bytes) => (board.flash.budget = Number(bytes)),
  'wear-out': () => (board.flash.isWorn = true),
  // Leaves the files of another firmware in the upper half of the flash.
  litter: () => board.flash.bytes.fill(0x4a, 1 << 20),
  // Writes a file over the two areas of the store.
  store: (file) => board.flash.bytes.set(fs.readFileSync(`${directory}/${file}`), 0x1e0000),
  // Copies the image again: all of it, or so many blocks.
  flash: (blocks = Infinity) => {
    board.flash.load(fs.readFileSync(image).subarray(0, 512 * Number(blocks)));
    board.restart('power');
  },
  hang: () => board.hang(),
  fault: () => board.fault(),
  // `reading`, `deaf`, `flooding` or `dead`.
  host: (mode) => board.setHost(mode),
};

function listen(name, serve) {
  net.createServer((socket) => serve(socket.on('error', () => {}))).listen(`${directory}/${name}`);
}

const sockets = [];
board.cables.forEach((cable, at) =>
  listen(`port${at + 1}`, (socket) => {
    sockets[at] = socket.on('data', (bytes) => cable.toBoard.push(...bytes));
  }),
);
listen('control', (socket) =>
  socket.on('data', (line) => {
    const [command, value] = line.toString().trim().split(' ');
    COMMANDS[command](value);
    socket.write(`${JSON.stringify({ ...board.state, erases: board.flash.erases })}\n`);
  }),
);

// A board that has fallen behind does not catch up more than this, in nanoseconds: its promises
// would be shorter by as much.
const MOST_BEHIND = 20e6;
let [last, behind] = [process.hrtime.bigint(), 0];
(function turn() {
  const now = process.hrtime.bigint();
  behind = Math.min(behind + Number(now - last), MOST_BEHIND);
  last = now;
  behind -= board.run(behind);
  board.cables.forEach((cable, at) => {
    const bytes = cable.fromBoard.splice(0);
    if (bytes.length > 0) sockets[at]?.write(Buffer.from(bytes));
  });
  if (behind > 0) setImmediate(turn);
  else setTimeout(turn, 1);
})();
