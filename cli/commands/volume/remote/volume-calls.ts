/** Creates, lists and changes volumes through the volume API. */
import { Failure } from '#common/failure';
import { gib } from '#common/volume-client/volume-api';
import { withAddress } from './export-calls.ts';
import { createVolume } from './new-volume.ts';
import type { RemoteCalls } from './remote-call-types.ts';

const requestsMax = 8;

export const volumeCalls: RemoteCalls = {
  'volume-create': {
    takes: ['name', 'project', 'size', 'file', 'raw', 'image', 'export', 'encrypt', 'snapshots'],
    async run(cloud, args, { onProgress }) {
      const { name, size, file, raw, image, encrypt, snapshots } = args;
      cloud.requireOwnProject(args.project);
      if (encrypt !== undefined && encrypt !== 'default') {
        const message = 'With an openrc, each volume gets a key of its own. Give --encrypt no name';
        throw new Failure('invalid', 'bad-arguments', message);
      }
      const hints = { 'pileus:encrypted': encrypt !== undefined };
      const wanted = { name, size, image, hints, schedule: snapshots };
      const id =
        file === undefined
          ? await createVolume(cloud, wanted)
          : await (await import('./upload.ts')).uploadDisk(cloud, wanted, {
              file,
              raw,
              onProgress,
            });
      return args.export === true ? await withAddress(cloud, id) : await cloud.summaryOf(id);
    },
  },
  'volume-clone': {
    takes: ['volume', 'name', 'project', 'size', 'snapshot', 'atMs'],
    async run(cloud, { volume, name, project, size, snapshot, atMs }) {
      cloud.requireOwnProject(project);
      const original = await cloud.get(volume);
      const source =
        snapshot === undefined
          ? { source_volid: original.id }
          : { snapshot_id: (await cloud.getSnapshot(original, snapshot)).id };
      const hints = atMs === undefined ? {} : { 'pileus:as-of': new Date(atMs).toISOString() };
      return await cloud.summaryOf(await createVolume(cloud, { name, size, source, hints }));
    },
  },
  'volume-list': {
    takes: ['project', 'projects', 'rootDisks'],
    async run(cloud, { project }) {
      cloud.requireOwnProject(project);
      const volumes = await cloud.api.list('volume', {});
      const rows = [];
      for (let at = 0; at < volumes.length; at += requestsMax)
        rows.push(
          ...(await Promise.all(
            volumes.slice(at, at + requestsMax).map((one) => cloud.rowOf(one)),
          )),
        );
      return rows.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
    },
  },
  'volume-show': { takes: ['volume'], run: (cloud, { volume }) => cloud.summaryOf(volume) },
  'volume-extend': {
    takes: ['volume', 'size'],
    async run(cloud, { volume, size }) {
      const { id, size: present } = await cloud.get(volume);
      const new_size = Math.ceil(size / gib);
      const extend = () =>
        cloud.api.send('POST', `volumes/${id}/action`, { 'os-extend': { new_size } });
      if (new_size !== present) await cloud.change(id, extend);
      return await cloud.summaryOf(id);
    },
  },
  'volume-set': {
    takes: ['volume', 'name', 'snapshots'],
    async run(cloud, { volume, name, snapshots }) {
      const { id } = await cloud.get(volume);
      if (snapshots !== undefined) await cloud.api.setSchedule(id, snapshots);
      if (name !== undefined) await cloud.api.send('PUT', `volumes/${id}`, { volume: { name } });
      return await cloud.summaryOf(id);
    },
  },
};
