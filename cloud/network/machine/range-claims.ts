/**
 * Locks on address ranges among the clouds of one machine, because minutes may pass between
 * choosing a range and using it. The kernel releases a lock when its process exits.
 */
import { createServer } from 'node:net';
import { isFailure, type Net } from '#common';

/** `chosen` reserves a range that may never be used; `carried` is configured on an interface. */
export type ClaimKind = 'chosen' | 'carried';

/** Returns false if another process holds the claim. Running `held` releases it. */
export async function claimRange(
  net: Net,
  claim: { readonly range: string; readonly kind: ClaimKind },
  held: AsyncDisposableStack,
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
  held.defer(() => new Promise((resolve) => server.close(() => resolve())));
  return true;
}
