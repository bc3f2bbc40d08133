/**
 * Creates a CHAP account through tgtd's control socket. `tgtadm` takes the password only as an
 * argument, which every local user can read.
 */
import { connect } from 'node:net';
import { endianness } from 'node:os';
import { buffer } from 'node:stream/consumers';
import { Failure, messageOf } from '#common';

/** `struct tgtadm_req` of tgt's `usr/tgtadm.h`. The other fields are 0, which is `--op new`. */
const request = { bytes: 120, modeAt: 0, driverAt: 8, lengthAt: 72 } as const;
/** `struct tgtadm_rsp`, which begins with an error number. */
const responseBytes = 8;
const accountMode = 7;
const timeoutMs = 30_000;

export async function createAccount(
  socketPath: string,
  { username, password }: { readonly username: string; readonly password: string },
): Promise<void> {
  const message = Buffer.concat([
    Buffer.alloc(request.bytes),
    Buffer.from(`user=${username},password=${password}\0`),
  ]);
  const order = endianness();
  message[`writeUInt32${order}`](accountMode, request.modeAt);
  message.write('iscsi', request.driverAt);
  message[`writeUInt32${order}`](message.length, request.lengthAt);
  const socket = connect(socketPath);
  socket.setTimeout(timeoutMs, () => socket.destroy(new Error('no response')));
  socket.write(message);
  const response = await buffer(socket).catch((error: unknown) => {
    throw refusal(messageOf(error), error);
  });
  if (response.length < responseBytes) throw refusal('no response');
  const code = response[`readUInt32${order}`](0);
  if (code !== 0) throw refusal(`error ${code}`);
}

const refusal = (why: string, cause?: unknown) =>
  new Failure(
    'unreachable',
    'tool-failed',
    `tgtd did not create a CHAP account (${why}). Repeat the request, and check tgtd's log`,
    { cause },
  );
