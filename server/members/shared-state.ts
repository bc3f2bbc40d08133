/** `SharedState` and `SharedAddress`, over the cluster record. */
import { acceptAlsoAt, Failure, Undo } from '#common';
import { addressOf, type Service } from '../ports.ts';
import { isWildcard, type Place } from '../start-check.ts';
import type { ControllerClient } from './controller/controller-client.ts';
import type { MemberCore } from './member-core.ts';
import type { SharedAddress, SharedState } from './member-interfaces.ts';
import { type FileEdit, withEdits } from './shared-files.ts';

interface SharedCalls {
  set(key: string, json: string | undefined): Promise<void>;
  edit(edits: readonly FileEdit[]): Promise<void>;
}

const valueBytesMax = 65_536;
const addressKey = 'shared-address';
const publicServices: readonly Service[] = ['swift', 's3', 'identity', 'dashboard', 'nbd', 'admin'];

export function openSharedState(core: MemberCore, controller: ControllerClient): SharedState {
  const { record, files } = core;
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
    shareFiles: async () => {
      if (record.isLeading) return core.commit();
      const edits = files.scan(record.value.files, { isController: false });
      if (edits.length > 0) await (await controller.of<SharedCalls>('shared')).edit(edits);
    },
  };
}

export function sharedAddress(shared: SharedState, place: Place): SharedAddress {
  return {
    get: () => {
      const host = shared.get(addressKey);
      return typeof host === 'string' ? host : undefined;
    },
    set: (host) => shared.set(addressKey, host),
    listen: async (host) => {
      const opened = new Undo();
      try {
        for (const service of isWildcard(place.host) ? [] : publicServices)
          opened.add(await acceptAlsoAt(addressOf(place, service), host));
      } catch (error) {
        await opened.run();
        throw error;
      }
      return { close: () => void opened.run() };
    },
  };
}
