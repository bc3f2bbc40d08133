/** A fake screen over RFB 3.8 (RFC 6143): one color, which changes with each key press. */
import { Duplex } from 'node:stream';

const size = { width: 320, height: 200 };
const colours = ['1b4d8c', '1c7138', '8a5200', 'b3261e'];

const version = Buffer.from('RFB 003.008\n');
/** The only security type is None. */
const securityTypes = Buffer.from([1, 1]);
const accepted = Buffer.alloc(4);
const rre = 2;

function serverInit(name: string): Buffer {
  const format = Buffer.alloc(16);
  // True color with 32 bits per pixel and depth 24. Clients choose their own channel order.
  format.set([32, 24, 0, 1, 0, 255, 0, 255, 0, 255, 0, 8, 16]);
  const head = Buffer.alloc(4);
  head.writeUInt16BE(size.width, 0);
  head.writeUInt16BE(size.height, 2);
  const length = Buffer.alloc(4);
  length.writeUInt32BE(Buffer.byteLength(name));
  return Buffer.concat([head, format, length, Buffer.from(name)]);
}

function update(colour: string): Buffer {
  const head = Buffer.alloc(20);
  head.writeUInt16BE(1, 2);
  head.writeUInt16BE(size.width, 8);
  head.writeUInt16BE(size.height, 10);
  head.writeInt32BE(rre, 12);
  return Buffer.concat([head, Buffer.from(`${colour}00`, 'hex')]);
}

/** The length of a client message by its type byte, as far as `bytes` determines it. */
const lengths: Readonly<Record<number, (bytes: Buffer) => number>> = {
  0: () => 20,
  2: (bytes) => (bytes.length < 4 ? 4 : 4 + 4 * bytes.readUInt16BE(2)),
  3: () => 10,
  4: () => 8,
  5: () => 6,
  6: (bytes) => (bytes.length < 8 ? 8 : 8 + Math.abs(bytes.readInt32BE(4))),
};
const updateRequest = 3;
const keyEvent = 4;

export function fakeScreen(name: string): Duplex {
  /** The remaining handshake: each reply follows this many bytes from the client. */
  const greetings: [after: number, answer: Buffer][] = [
    [version.length, securityTypes],
    [1, accepted],
    [1, serverInit(name)],
  ];
  let unread = Buffer.alloc(0);
  let pressed = 0;
  let shown = -1;
  let isRequested = false;
  const show = (): void => {
    if (!isRequested || shown === pressed) return;
    screen.push(update(colours[pressed % colours.length] ?? ''));
    shown = pressed;
    isRequested = false;
  };
  const receive = (message: Buffer): void => {
    if (message[0] === keyEvent && message[1] === 1) pressed++;
    if (message[0] === updateRequest) {
      isRequested = true;
      const isIncremental = message[1] === 1;
      if (!isIncremental) shown = -1;
    }
    show();
  };
  const next = (): boolean => {
    const [greeting] = greetings;
    const length = greeting?.[0] ?? lengths[unread[0] ?? -1]?.(unread);
    if (length === undefined && unread.length > 0) screen.destroy();
    if (length === undefined || unread.length < length) return false;
    const message = unread.subarray(0, length);
    unread = unread.subarray(length);
    if (greeting === undefined) receive(message);
    else screen.push(greetings.shift()?.[1]);
    return true;
  };
  const screen = new Duplex({
    read: () => undefined,
    write: (chunk: Buffer, _encoding, done) => {
      unread = Buffer.concat([unread, chunk]);
      while (next());
      done();
    },
  });
  screen.push(version);
  return screen;
}
