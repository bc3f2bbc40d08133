/** The tour of `pileus demo --only storage`, which needs only curl and no root. */
import { join } from 'node:path';
import { Failure } from '#common/failure';
import type { CloudInfo } from '#core/control/calls/call-results';
import { Shell } from './shell.ts';
import type { TourOptions } from './tour.ts';

const proof = 'written before the cloud was killed';

export async function runStorageTour({ folder, portBase, say }: TourOptions): Promise<void> {
  const shell = new Shell({ folder, say });
  const path = `${join(import.meta.dirname, '../..')}:${process.env.PATH}`;
  Object.assign(shell.variables, { PATH: path, PILEUS_DATA: join(folder, 'data') });
  const { endpoints, pid } = await start(shell, portBase);
  const s3 = `curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user demo:demo-secret -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD'`;
  const object = `${endpoints.s3}/first/proof`;
  await shell.line(`echo '${proof}' > proof && ${s3} -T proof ${object}`);
  await shell.line('pileus volume create --name disk --size 1GiB --from first/proof');
  await shell.line('pileus volume snapshot disk --name before');
  await shell.line(`kill -9 ${pid} && pileus up > /dev/null`);
  const read = await shell.line(`${s3} ${object}`);
  if (read !== proof)
    throw new Failure(
      'corrupt',
      'demo-data-lost',
      `The object first/proof changed after the restart: it contains "${read}". Report this as a bug`,
    );
  await shell.line('pileus volume show disk');
  await shell.line('pileus down');
  say('\nDone: the object and the volume were there after the kill.');
}

async function start(shell: Shell, portBase: number): Promise<CloudInfo> {
  const first = 'PILEUS_ACCESS_KEY=demo PILEUS_SECRET_KEY=demo-secret PILEUS_BUCKETS=first';
  await shell.line(`${first} pileus up --only storage --port-base ${portBase}`);
  return JSON.parse(await shell.line('pileus up --json', { quietly: true }));
}
