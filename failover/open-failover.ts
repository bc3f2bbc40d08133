/** The member role that chooses the controller. `DESIGN.md` compares its three modes. */
import { Failure, systemClock, Undo } from '#common';
import type { failoverCallTable } from './call-table.ts';
import type { FailoverMember } from './election/failover-member.ts';
import type { FailoverMode } from './election/failover-mode.ts';
import { Failover } from './failover.ts';
import { forecast, meterFailover } from './failover-report.ts';
import { checkPrograms } from './managed/join-check.ts';
import type { ManagedFailover } from './managed/managed-failover.ts';
import { PlanStore } from './managed/plan-store.ts';
import { ManualFailover } from './ring-log/manual-failover.ts';

export type { CopierReply, CopierRequest } from './managed/copier.ts';
export type { FailoverMember };

interface Modes {
  mode(): FailoverMode;
  /** On the controller: a change of mode that is under way. */
  pending(): readonly string[];
  problems(): readonly string[];
}

const cannotMigrate = 'cannot migrate the database to PostgreSQL';
/** `pileus join` fails when a problem lasts this long. */
const joinProblemMsMax = 30_000;

export async function openFailover(member: FailoverMember, opened: Undo): Promise<void> {
  const { peers, leadership, context } = member;
  const modes = await (context.settings.state.url === '' ? ownDatabase : operatorDatabase)(
    member,
    opened,
  );
  const failover = new Failover(member, modes);
  leadership.manage({
    isAutomatic: () => modes.mode().takeOver === undefined,
    switchover: () => failover.switchover(),
  });
  meterFailover(
    context.metrics,
    () => leadership.highestTerm(),
    () => failover.ifController(),
  );
  const problems = () =>
    modes.problems().map((problem) => `failover on ${peers.self.name}: ${problem}`);
  member.addStatus(async () => {
    const status = failover.ifController();
    const controller = leadership.current()?.name ?? peers.self.name;
    const isVacant = controller === peers.self.name || !peers.isReachable(controller);
    if (status === undefined)
      return { outages: problems(), problems: isVacant ? [failover.vacancy()] : [] };
    const members = peers.list().map(({ name }) => ({ name, isUp: peers.isReachable(name) }));
    return { outages: [...problems(), ...status.pending], machines: forecast(status, members) };
  });
  member.addJoinStep(joinStep(failover, problems));
  member.addCalls<typeof failoverCallTable>({
    'failover-status': () => failover.status(),
    'failover-switchover': ({ to }) => failover.switchover(to),
    'failover-recover': ({ acceptLoss }) => failover.recover(acceptLoss === true),
    'failover-export': async ({ path }) => ({ exported: await failover.exportTo(path) }),
  });
}

function joinStep(failover: Failover, problems: () => string[]): () => Promise<string | undefined> {
  let failingSinceMs: number | undefined;
  return async () => {
    const { pending, replicas } = await failover.status();
    const problem = problems()[0] ?? pending.find((line) => line.includes(cannotMigrate));
    const nowMs = systemClock.monotonicMs();
    failingSinceMs = problem === undefined ? undefined : (failingSinceMs ?? nowMs);
    if (nowMs - (failingSinceMs ?? nowMs) > joinProblemMsMax)
      throw new Failure(
        'conflict',
        'failover-not-armed',
        `This machine has joined, but failover is not ready; Pileus keeps trying. Cause: ${problem}`,
      );
    // A member that is down does not hold up the one that may replace it.
    const down = replicas.filter(({ state }) => state === 'unreachable');
    return (
      problem ?? pending.find((line) => !down.some(({ name }) => line.includes(` on ${name} `)))
    );
  };
}

async function operatorDatabase(member: FailoverMember, opened: Undo): Promise<Modes> {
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

/** SQLite until a plan exists, and the managed PostgreSQL from then on, whatever the settings say. */
async function ownDatabase(member: FailoverMember, opened: Undo): Promise<Modes> {
  const { peers, context } = member;
  const plans = new PlanStore(member);
  const manual = new ManualFailover(member, () => plans.current() === undefined, opened);
  const isWanted = () =>
    member.only === 'all' || context.settings.control.failover || plans.current() !== undefined;
  const running = new Undo();
  let managed: ManagedFailover | undefined;
  let loading: Promise<void> | undefined;
  const load = async () => {
    if (!isWanted()) return;
    loading ??= import('./managed/managed-failover.ts').then((loaded) => {
      managed = new loaded.ManagedFailover(member, plans, running);
    });
    await loading;
  };
  opened.add(() => loading?.then(() => running.run()));
  opened.add(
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
    if (!isWanted()) return;
    const major = plans.current()?.major;
    const { programFacts } = await import('./managed/install.ts');
    const facts = major === undefined ? await programFacts() : { postgresql: String(major) };
    checkPrograms({ applicant, controller: { name: peers.self.name, facts } });
  });
  return {
    mode: () => ifManaged() ?? manual,
    problems: () => (plans.current() && managed?.problems()) ?? [],
    pending: () => {
      if (managed === undefined || plans.current() !== undefined || peers.list().length < 2)
        return [];
      const [problem] = managed.problems();
      return [
        problem === undefined
          ? 'the database is being migrated to PostgreSQL'
          : `${peers.self.name} ${cannotMigrate}: ${problem}`,
      ];
    },
  };
}
