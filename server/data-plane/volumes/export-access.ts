/** Lets the gateway ask whether a volume export may be used: by its project, and by its chain. */
import type { VolumeExportsOptions } from '#block-gateway';
import { isFailure, pollAfter, type Timer } from '#common';
import { parseRecord } from '#common/credential-record';
import { checkChain, keepsRights } from '#common/credentials';
import { decideExport } from '#proxy';
import type { ServerContext } from '../../process/context.ts';
import type { Objects } from '../objects.ts';

type Directory = Pick<Objects, 'authenticator' | 'wasProjectOpen' | 'findKnownHolder'>;

/** Memberships and application credentials expire without a change of identity. */
const expiryCheckMs = 30_000;

export function exportAccess(
  { authenticator, wasProjectOpen, findKnownHolder }: Directory,
  context: ServerContext,
  opened: AsyncDisposableStack,
): NonNullable<VolumeExportsOptions['projects']> {
  const { log, clock } = context;
  const directory = { ...authenticator, isProjectOpen: wasProjectOpen };
  const stateOf = async (project: string, text: string | undefined) => {
    const record = parseRecord(text);
    // A share's server refuses the clients itself, and must still store what they have written.
    if (record.share !== undefined) return 'active';
    if ((await decideExport(directory, project)).effect !== 'allow') return 'project-disabled';
    const { state } = await checkChain(record, {
      nowMs: clock.latestUs() / 1000,
      findHolder: async (parent) => {
        const holder = await findKnownHolder(parent);
        const roles = holder?.roles.map(({ name }) => name) ?? [];
        return keepsRights(record, { project, roles }) ? holder : undefined;
      },
    });
    return state;
  };
  return {
    mayConnect: async (project, record) => {
      try {
        const state = await stateOf(project, record);
        if (state !== 'active')
          log.info({ project, state }, 'a volume export is refused: see pileus access list');
        return state === 'active';
      } catch (err) {
        if (!isFailure(err, 'unreachable')) throw err;
        // The client has the export's secret, and its disk must not depend on identity.
        log.warn({ err, project }, 'a volume export is served although its holder is unknown');
        return true;
      }
    },
    onChange: (listener) => {
      // The copy of identity calls this while it changes.
      const check = () =>
        void Promise.resolve()
          .then(listener)
          .catch((err: unknown) => {
            if (!isFailure(err, 'closed')) log.warn({ err }, 'volume exports were not checked');
          });
      const poll = (): Timer =>
        pollAfter(context, expiryCheckMs, () => {
          timer = poll();
          check();
        });
      let timer = poll();
      const stop = authenticator.onRevoked(check);
      opened.defer(async () => {
        stop();
        timer.cancel();
      });
    },
  };
}
