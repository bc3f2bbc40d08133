import type { MasterKey, ObjectService } from '#objects';
import type { KeyVersion } from '../../operator/call-results.ts';
import type { Handlers } from '../../operator/call-table.ts';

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
