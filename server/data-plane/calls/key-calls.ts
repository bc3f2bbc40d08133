import type { KeyVersion } from '#core/control/calls/call-results';
import type { Handlers } from '#core/control/calls/call-table';
import type { MasterKey, ObjectService } from '#objects';

function shown({ name, version, createdUs }: MasterKey): KeyVersion {
  return { name, version, created: new Date(createdUs / 1000).toISOString() };
}

export function keyCalls({ keys }: Pick<ObjectService, 'keys'>): Handlers<'key-'> {
  const list = async (key: string) => (await keys.list(key)).map(shown);
  return {
    'key-show': async (args) => await list(args.key),
    'key-rotate': async ({ key }) => {
      await keys.rotate(key);
      return await list(key);
    },
  };
}
