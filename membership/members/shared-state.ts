/** `SharedState`, over the cluster record. */
import { Failure } from '#common';
import type { ControllerClient } from './controller/controller-client.ts';
import { type FileEdit, withEdits } from './file-replica.ts';
import type { MemberCore } from './member-core.ts';
import type { SharedState } from './member-interfaces.ts';

interface SharedCalls {
  set(key: string, json: string | undefined): Promise<void>;
  edit(edits: readonly FileEdit[]): Promise<void>;
}

const valueBytesMax = 65_536;

export function openSharedState(core: MemberCore, controller: ControllerClient): SharedState {
  const { record } = core;
  core.mesh.offer<SharedCalls>('shared', {
    edit: (edits) => core.commit((known) => withEdits(known, edits)),
    set: (key, json) =>
      core.commit((known) => {
        const { [key]: before, ...others } = known.values;
        if (JSON.stringify(before) === json) return known;
        const values = json === undefined ? others : { ...others, [key]: JSON.parse(json) };
        return { ...known, values };
      }),
  });
  return {
    get: (key) => record.value.values[key],
    follow: (listener) => core.changes.add(listener),
    set: async (key, value, how) => {
      const json: string | undefined = JSON.stringify(value);
      if ((json?.length ?? 0) > valueBytesMax)
        throw new Failure('bug', 'value-too-large', `The shared value ${key} exceeds 64 KiB`);
      const calls =
        how === undefined
          ? await controller.of<SharedCalls>('shared')
          : core.mesh.of<SharedCalls>(core.mesh.self.name, 'shared');
      await calls.set(key, json);
    },
    addFile: async (path, text) => {
      const edit = { path, before: undefined, after: Buffer.from(text).toString('base64') };
      await (await controller.of<SharedCalls>('shared')).edit([edit]);
    },
    shareFiles: async () => {
      if (record.isLeading) return core.commit();
      const edits = await core.scanFiles();
      if (edits.length > 0) await (await controller.of<SharedCalls>('shared')).edit(edits);
    },
  };
}
