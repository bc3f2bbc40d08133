/** A local copy of the download sites of Debian and Ubuntu, with one image under every name. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

const published = [
  ['/bookworm/latest', 'SHA512', ' debian-12-genericcloud-amd64.qcow2'],
  ['/trixie/latest', 'SHA512', ' debian-13-genericcloud-amd64.qcow2'],
  ['/releases/jammy/release', 'SHA256', '*ubuntu-22.04-server-cloudimg-amd64.img'],
  ['/releases/noble/release', 'SHA256', '*ubuntu-24.04-server-cloudimg-amd64.img'],
] as const;

/** The checksums are those of `image`. Images redirect to `/disk.img`, as to a nearby mirror. */
export async function serveMirror(image: Buffer, served = image) {
  const server = createServer(({ url }, response) => {
    if (url === '/disk.img') return response.end(served);
    for (const [folder, hash, entry] of published) {
      if (url === `${folder}/${entry.slice(1)}`)
        return response.writeHead(302, { location: '/disk.img' }).end();
      if (url !== `${folder}/${hash}SUMS`) continue;
      const checksum = createHash(hash).update(image).digest('hex');
      return response.end(`${'0'.repeat(checksum.length)} ${entry}.json\n${checksum} ${entry}\n`);
    }
    return response.writeHead(404).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, close: () => void server.close() };
}
