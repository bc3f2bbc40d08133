/** Selects the failover mode from the kind of database, and follows a migration from SQLite. */
import { Failure } from '#common';
import type { FailoverMember } from './election/failover-member.ts';
import type { FailoverMode, PendingItem } from './election/failover-mode.ts';
import { checkPrograms } from './managed/join-check.ts';
import type { ManagedFailover } from './managed/managed-failover.ts';
import { PlanStore } from './managed/plan-store.ts';
import { RingLogFailover } from './ring-log/ring-log-failover.ts';

export interface ModeSelector {
  mode(): FailoverMode;
  /** On the controller: a migration to PostgreSQL that has not finished. */
  pending(): readonly PendingItem[];
  problems(): readonly string[];
}

export function openModeSelector(
  member: FailoverMember,
  opened: AsyncDisposableStack,
): Promise<ModeSelector> {
  const isExternal = member.context.settings.state.url !== '';
  return isExternal ? externalDatabase(member, opened) : ownDatabase(member, opened);
}

async function externalDatabase(
  member: FailoverMember,
  opened: AsyncDisposableStack,
): Promise<ModeSelector> {
  const { LeaseFailover } = await import('./external/lease-failover.ts');
  const mode = new LeaseFailover(member, opened);
  member.addToControlPlane(() => ({ databaseUrl: member.context.settings.state.url }));
  const url = URL.parse(member.context.settings.state.url);
  const isLocal = (host: string) => /^(localhost$|127\.|\[?::1\]?$|\/|%2F|$)/i.test(host);
  member.onJoin(async ({ host, name }) => {
    const isElsewhere = host !== member.peers.self.host && !isLocal(host);
    if (isElsewhere && isLocal(url?.searchParams.get('host') ?? url?.hostname ?? ''))
      throw new Failure(
        'invalid',
        'database-not-shared',
        `Machine ${name} cannot reach the database, because state.url names a local address. Set an address that all members reach, and restart`,
      );
  });
  return { mode: () => mode, pending: () => [], problems: () => mode.problems() };
}

/** Uses SQLite until a plan exists, and then PostgreSQL regardless of the settings. */
async function ownDatabase(
  member: FailoverMember,
  opened: AsyncDisposableStack,
): Promise<ModeSelector> {
  const { peers, context } = member;
  const plans = new PlanStore(member);
  const ringLog = new RingLogFailover(member, () => plans.current() === undefined, opened);
  const allowsManaged = () =>
    member.only === 'all' || context.settings.control.failover || plans.current() !== undefined;
  const running = new AsyncDisposableStack();
  let managed: ManagedFailover | undefined;
  let loading: Promise<void> | undefined;
  const load = async () => {
    if (!allowsManaged()) return;
    loading ??= import('./managed/managed-failover.ts').then((loaded) => {
      managed = new loaded.ManagedFailover(member, plans, running);
    });
    await loading;
  };
  opened.defer(() => loading?.then(() => running.disposeAsync()));
  opened.defer(
    member.shared.follow(
      () =>
        void load().catch((err: unknown) => context.log.error({ err }, 'cannot start failover')),
    ),
  );
  await load();
  const ifManaged = (): ManagedFailover | undefined => {
    if (plans.current() === undefined) return undefined;
    if (managed !== undefined) return managed;
    throw new Failure('busy', 'services-starting', 'Failover is starting. Retry in a few seconds');
  };
  member.addToControlPlane(() => ({ databaseUrl: ifManaged()?.databaseUrl ?? '' }));
  member.onJoin(async (applicant) => {
    if (!allowsManaged()) return;
    const major = plans.current()?.major;
    const { describeFailoverPrograms } = await import('./managed/install.ts');
    const facts =
      major === undefined ? await describeFailoverPrograms() : { postgresql: String(major) };
    checkPrograms({ applicant, controller: { name: peers.self.name, facts } });
  });
  return {
    mode: () => ifManaged() ?? ringLog,
    problems: () => (plans.current() && managed?.problems()) ?? [],
    pending: () => {
      if (managed === undefined || plans.current() !== undefined || peers.list().length < 2)
        return [];
      const [problem] = managed.problems();
      return [
        problem === undefined
          ? { text: 'the database is being migrated to PostgreSQL' }
          : {
              text: `${peers.self.name} cannot migrate the database to PostgreSQL: ${problem}`,
              cause: 'migration-failed',
            },
      ];
    },
  };
}
