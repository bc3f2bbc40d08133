/** The operator's calls for imports. */

import type { Handlers } from '#core/control/calls/call-table';
import type { Fields, ImportOptions } from '#objects';
import type { LazyImports } from '#replicator/foreign/import/lazy-imports';

export const optionsOf = ({
  bytesPerSecond,
  follows,
}: {
  bytesPerSecond?: number | undefined;
  follows?: boolean | undefined;
}): ImportOptions => ({
  ...(bytesPerSecond !== undefined && { bytesPerSecond }),
  ...(follows !== undefined && { follows }),
});

export function importCalls(
  { load: imports }: LazyImports,
  newFields: Fields,
): Handlers<'import-'> {
  return {
    'import-start': async ({ container: name, ...request }) =>
      await (await imports()).start({ ...request, name, newFields }),
    'import-list': async () => await (await imports()).list(),
    'import-show': async ({ account, container: name }) =>
      await (await imports()).show({ account, name }),
    'import-change': async ({ account, container: name, ...options }) =>
      await (await imports()).change({ account, name }, optionsOf(options)),
    'import-cancel': async ({ account, container: name }) =>
      await (await imports()).change({ account, name }, { state: 'cancelled' }),
  };
}
