/** Two members' portals in one process, with real initiators. */
// @needs qemu-utils libiscsi-bin qemu-block-extra

import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Iscsi } from '#block-gateway/iscsi/iscsi';
import { silentLogger as log, noObservers, systemClock, systemNet, systemRandom } from '#common';
import { until } from '#common/testing/until';
import { startVolumesFixture } from '../../block-gateway/testing/volumes-fixture.ts';
import { freePortBase, runOk } from '../support/cloud.ts';
import { io } from '../support/initiator.ts';

test('any member serves a target, on a new connection at each arrival of its initiator', async () => {
  const { folder, store, volumes, nbd, close } = await startVolumesFixture();
  onTestFinished(close);
  const { id } = await volumes.create({ name: 'disk', project: 'p', sizeBytes: 2 ** 24 });
  for (const name of ['new', 'old']) await volumes.attach({ volume: id, id: name });
  const portBase = await freePortBase();
  let connections = 0;
  const folderOf = (member: number) => join(folder, `iscsi-${member}`);
  const open = (member: number) => {
    const iscsi = new Iscsi({
      clock: systemClock,
      net: systemNet,
      random: systemRandom,
      folder: folderOf(member),
      portal: { host: '127.0.0.1', port: portBase + member },
      tables: store.tables,
      isMember: () => true,
      accept: (...call) => {
        connections++;
        nbd.accept(...call);
      },
      volumes,
      log,
      observers: noObservers,
    });
    onTestFinished(() => iscsi.close());
    return iscsi;
  };
  const [first] = [open(0), open(1)];
  const { username, password, iqn } = await first.ensure(id, 'new');
  const at = (member: number) =>
    `iscsi://${username}%${password}@127.0.0.1:${portBase + member}/${iqn}/1`;
  const discover = (member: number) =>
    runOk('iscsi-ls', [`iscsi://127.0.0.1:${portBase + member}`]);
  expect(await discover(1)).toContain(`${iqn} Portal:127.0.0.1:${portBase + 1}`);
  await io(at(0), 'write -P 1 0 4k');
  await io(at(1), 'read -P 1 0 4k', 'write -P 2 0 4k');
  await io(at(0), 'read -P 2 0 4k');
  expect(connections).toBe(3);

  // A member of release 0.3 is upgraded.
  fs.mkdirSync(folderOf(2));
  for (const name of ['old', 'gone']) fs.writeFileSync(join(folderOf(2), `${id}.${name}`), '');
  open(2);
  await until(() => fs.readdirSync(folderOf(2)).length === 0);
  expect((await discover(1)).match(/Target:/g)).toHaveLength(2);

  for (const name of ['new', 'old']) await volumes.detach(id, name);
  expect(await discover(0)).not.toContain('Target:');
});
