/** The packages that servers need, installed beside a cloud that is up already; where that may not be, `server-requirements.ts` says what to run. */
import Type from 'typebox';
import { declareWorkflow, hasEnded, type Operations, type Workflow } from '#cloud/operations';
import { type Logger, messageOf } from '#common';
import { installServerPackages, mayInstall } from '#common/system/packages';
import type { Settings } from '../settings.ts';
import { isQemuMissing } from './hypervisor.ts';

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

/** Called at every start; does nothing when they are there. */
export async function prepareHost(operations: Operations, settings: Settings): Promise<void> {
  if (!mayInstall() || !isQemuMissing(settings) || settings.compute.qemuProgram !== '') return;
  const last = await operations.findLatest(packagesResource);
  if (last !== undefined && !hasEnded(last)) return;
  await operations.start({ workflow: 'host.packages', input: {}, resource: packagesResource });
}

/** Where the operations that prepare this machine are filed. */
export const packagesResource = { type: 'host', id: 'packages' } as const;
