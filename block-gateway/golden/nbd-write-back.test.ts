/** The handshake in which a client offers to resend its unflushed changes. */
import * as fs from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { startVolumesFixture } from '../testing/volumes-fixture.ts';

test('a gateway accepts the offer of version 1', async () => {
  const fixture = await startVolumesFixture();
  onTestFinished(() => fixture.close());
  const { volumes } = fixture;
  const { id: volume } = await volumes.create({ name: 'v', project: 'p', sizeBytes: 2 ** 20 });
  await volumes.attach({ volume, id: 'mount', multiattach: false });
  await volumes.take({ volume, attachment: 'mount' });
  const { exportName } = await volumes.credentials(volume, 'mount');
  const { hostname, port } = new URL(fixture.tcp(exportName));
  await using socket = connect(Number(port), hostname);
  const received: Buffer[] = [];
  socket.on('data', (bytes: Buffer) => received.push(bytes));
  const hex = (number: number) => number.toString(16).padStart(8, '0');
  const name = Buffer.from(exportName);
  const go = `${hex(name.length)}${name.toString('hex')}00015001`;
  const magic = Buffer.from('IHAVEOPT').toString('hex');
  socket.write(Buffer.from(`${hex(3)}${magic}${hex(7)}${hex(go.length / 2)}${go}`, 'hex'));
  const reply = fs.readFileSync(join(import.meta.dirname, 'nbd-write-back-1-reply.bin'));
  await until(() => expect(Buffer.concat(received).includes(reply)).toBe(true));
});
