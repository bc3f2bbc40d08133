/** A TCP relay that can hold back what its clients send, like a broken network path. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export async function startHoldingRelay(port: number) {
  const upstreams = new Set<Socket>();
  let repliedBytes = 0;
  let held: [Socket, Buffer][] | undefined;
  const server = createServer((client) => {
    const upstream = connect({ host: '127.0.0.1', port });
    upstreams.add(upstream);
    for (const socket of [client, upstream]) socket.on('error', () => socket.destroy());
    // The client's close is never passed on, so the server cannot tell that it has gone.
    client.on('data', (bytes: Buffer) => held?.push([upstream, bytes]) ?? upstream.write(bytes));
    upstream.on('data', (bytes: Buffer) => {
      repliedBytes += bytes.length;
      if (client.writable) client.write(bytes);
    });
    upstream.on('close', () => {
      upstreams.delete(upstream);
      client.destroy();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    /** The connections that the server has not closed. */
    connections: () => upstreams.size,
    repliedBytes: () => repliedBytes,
    heldBytes: () => (held ?? []).reduce((sum, [, bytes]) => sum + bytes.length, 0),
    hold(): void {
      held = [];
    },
    release(): void {
      for (const [upstream, bytes] of held ?? []) if (upstream.writable) upstream.write(bytes);
      held = undefined;
    },
    close(): void {
      server.close();
      for (const upstream of upstreams) upstream.destroy();
    },
  };
}
