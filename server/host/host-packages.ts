/** Installs the packages that servers need, in the background of a running cloud. */
import Type from 'typebox';
import { type Logger, messageOf } from '#common';
import { installServerPackages, mayInstall } from '#common/system/packages';
import { declareWorkflow, hasEnded, type Operations, type Workflow } from '#core/operations';
import type { Settings } from '../settings.ts';
import { lacksServerPackages } from './hypervisor.ts';

export const hostPackagesWorkflow = (log: Logger): Workflow =>
  declareWorkflow({
    name: 'host.packages',
    destroys: false,
    input: Type.Object({}),
    steps: [
      {
        name: 'install',
        timeoutMs: 900_000,
        retriesMax: 3,
        run: async ({ signal }) => {
          await installServerPackages((error) => log.warn(messageOf(error)), signal);
          return undefined;
        },
      },
    ],
  });

/** Runs at every start, and does nothing if the packages are installed. */
export async function prepareHost(operations: Operations, settings: Settings): Promise<void> {
  if (!mayInstall() || !lacksServerPackages(settings)) return;
  const last = await operations.findLatest(packagesResource);
  if (last !== undefined && !hasEnded(last)) return;
  await operations.start({ workflow: 'host.packages', input: {}, resource: packagesResource });
}

export const packagesResource = { type: 'host', id: 'packages' } as const;
