/**
 * Clouds on one machine agree on ranges of addresses by names that the kernel gives to one process of a network namespace
 * at a time, and takes back when it ends: between looking for a free range and using it, minutes may pass.
 */
import { createServer } from 'node:net';
import { isFailure, type Net, type Undo } from '#common';

/** `chosen` by a cloud that may never need it, or `carried` on an interface. */
export type ClaimKind = 'chosen' | 'carried';

/** Whether the range is this process's until `held` is undone. */
export async function claimRange(
  net: Net,
  claim: { readonly range: string; readonly kind: ClaimKind },
  held: Undo,
): Promise<boolean> {
  const server = createServer((socket) => socket.destroy());
  try {
    // An abstract socket: no file is left behind.
    await net.listen(server, { path: `\0pileus/range/${claim.kind}/${claim.range}` });
  } catch (error) {
    if (isFailure(error, 'conflict')) return false;
    throw error;
  }
  server.unref();
  held.add(() => new Promise((resolve) => server.close(() => resolve())));
  return true;
}
