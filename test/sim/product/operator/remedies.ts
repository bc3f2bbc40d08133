/**
 * Carries out what `status` prints, until it is healthy. The operator knows which hardware is
 * broken, and takes the first of the printed commands that applies to it.
 */
import type { CloudStatus } from '#membership/status/cloud-status';
import { drawHost } from '../blueprint.ts';
import type { Host } from '../machine/host.ts';
import { dayMs, type World } from '../world.ts';
import type { Operator } from './operator.ts';

/** After each of these times without health, much time passes, for the jobs that are slow. */
const awakeMs = 90_000;
const leapsMs = [600_000, 7_200_000, dayMs, 7 * dayMs];

export class Remedies {
  /** Data may be lost, so the commands that accept a loss apply. */
  acceptsLoss = false;
  private readonly world: World;
  private readonly operator: Operator;

  constructor(world: World, operator: Operator) {
    this.world = world;
    this.operator = operator;
  }

  /** Returns the status once every member calls it healthy, apart from the `tolerated` problems. */
  async restoreHealth(tolerated = /^$/): Promise<CloudStatus | undefined> {
    const { world } = this;
    let problems: string[] = [];
    for (const leapMs of [...leapsMs, undefined]) {
      for (let [pauseMs, waitedMs] = [500, 0]; waitedMs < awakeMs; waitedMs += pauseMs) {
        const found = await this.look(tolerated);
        if (!Array.isArray(found)) return found;
        if (found.join() !== problems.join()) world.note(`status: ${found.join(' | ')}`);
        problems = found;
        for (const problem of problems) if (await this.follow(problem)) break;
        pauseMs = Math.min(5000, 1.5 * pauseMs);
        await world.time.sleep(pauseMs);
      }
      if (leapMs !== undefined) await world.leap(leapMs);
    }
    world.report('remedy', `the remedies do not end these problems: ${problems.join(' | ')}`);
    return undefined;
  }

  /** Returns the new machine, which starts at once. */
  async addMember(plan = drawHost(this.operator.random, 3)): Promise<Host | undefined> {
    const { world, operator } = this;
    const invitation = await operator.attempt('member-invite', {});
    if (invitation === undefined) return undefined;
    const host = world.addHost(plan);
    host.isLost = true;
    for (let attempt = 0; host.isLost; attempt++)
      try {
        const { token } = attempt === 0 ? invitation : await operator.must('member-invite', {});
        await host.join(token);
        host.isLost = false;
      } catch (error) {
        world.checkIsExpected(`join of ${host.name}`, error);
        if (attempt === 5) throw error;
        await world.awake(5000 * 2 ** attempt);
      }
    world.disturb(`${host.name} has joined`);
    host.up();
    return host;
  }

  /** The healthy status, or the problems of the first member that has some. */
  private async look(tolerated: RegExp): Promise<CloudStatus | string[]> {
    const { world, operator } = this;
    let status: CloudStatus | undefined;
    for (const host of world.running) {
      status = await operator.status(host);
      if (status === undefined) return [`${host.name} does not answer`];
      this.checkNoFalseAlarm(status);
      const problems = status.problems.filter((problem) => !tolerated.test(problem));
      if (problems.length > 0) return problems;
      const dead = host.drives.filter(({ deadCalls }) => deadCalls > 10);
      for (const drive of dead)
        if (host.devicesOn(drive, status).length > 0)
          return [`a disk of ${host.name} is dead, and status does not say so`];
      if (status.ring.state === 'running') return ['the ring is changing'];
      const joining = await (world.hosts.length > 1
        ? operator.attempt('join-progress', {}, host)
        : undefined);
      if (joining?.pending) return [`${host.name} is joining: ${joining.pending.what}`];
    }
    // As the commands advise where no cloud runs.
    const down = world.present.filter(({ cloud }) => cloud === undefined);
    const remedies = down.map(
      ({ name, refusal }) => `${refusal ?? 'it is down'}: \`pileus up\` on ${name}`,
    );
    return status === undefined || down.length > 0 ? remedies : status;
  }

  checkNoFalseAlarm({ problems, verification }: CloudStatus): void {
    const alarm = problems.find((problem) => /^Data is lost|no intact replica/.test(problem));
    if (!this.acceptsLoss && (alarm !== undefined || (verification?.lost ?? 0) > 0))
      this.world.report(
        'status',
        `nothing is lost, but it says: ${alarm} ${JSON.stringify(verification?.findings)}`,
      );
  }

  /** True if a command was run. */
  private async follow(problem: string): Promise<boolean> {
    for (const [, command = '', there] of problem.matchAll(/`pileus ([^`]+)`(?: on (m\d+))?/g))
      if (await this.run(command, this.named(there))) return true;
    return false;
  }

  private named(name: string | undefined): Host | undefined {
    return this.world.hosts.find((host) => host.name === name);
  }

  /** False if the command does not apply, or fails. */
  private async run(command: string, there: Host | undefined): Promise<boolean> {
    const { world, operator } = this;
    const [first, second, subject = '', ...rest] = command.split(' ');
    const host = there ?? world.running[0];
    const done = async (call: Promise<unknown>) => (await call) !== undefined;
    const after = (flag: string) => [subject, ...rest].filter((_, at, all) => all[at - 1] === flag);
    const drive = () => host?.system.driveOf(`${host.root}/devices/${subject}`);
    switch (`${first} ${second ?? ''}`.trim()) {
      case 'up':
        if (there === undefined || there.isLost || there.process !== undefined) return false;
        world.note(`pileus up on ${there.name}`);
        there.up();
        return true;
      case 'node remove':
        return (
          this.named(subject)?.isLost === true &&
          done(operator.attempt('node-remove', { name: subject, keepSecrets: true }))
        );
      case 'invite':
        return world.present.length < (this.acceptsLoss ? 7 : 3) && done(this.addMember());
      case 'disk start':
        return (
          drive()?.isDead === false &&
          done(operator.attempt('disk-start', { device: subject }, host))
        );
      case 'disk replace': {
        const old = drive();
        if (host === undefined || old === undefined || (!old.isDead && !old.isDamaged))
          return false;
        const path = host.spareDrive(old.capacityBytes);
        return done(operator.attempt('disk-replace', { device: subject, path }, host));
      }
      case 'disk accept-loss': {
        const devices = [subject, ...rest].filter((word) => word !== '--yes');
        return (
          this.acceptsLoss &&
          done(operator.attempt('disk-accept-loss', { devices, confirmed: true }))
        );
      }
      case 'recover --accept-loss':
        return this.acceptsLoss && done(operator.attempt('failover-recover', { acceptLoss: true }));
      case 'recover':
        return (
          world.hosts.some(({ isLost }) => isLost) && done(operator.attempt('failover-recover', {}))
        );
      case 'disk add': {
        // A full disk is cured by deleting data, which the clients do.
        if (host === undefined || !this.acceptsLoss) return false;
        return done(
          operator.attempt('disk-add', { paths: [host.spareDrive(8 * 1024 ** 3)] }, host),
        );
      }
      case 'ring apply': {
        const weights = Object.fromEntries(after('--drain').map((device) => [device, 0]));
        if (Object.keys(weights).length > 0) return false;
        const [replicas] = after('--replicas').map(Number);
        return done(
          operator.attempt('ring-apply', {
            weights,
            remove: after('--remove'),
            ...(replicas && { replicas }),
          }),
        );
      }
      case 'verify':
        return done(operator.verify(false));
      case 'ring resume':
        return done(operator.attempt('ring-resume', {}));
      case 'clock confirm':
        return done(operator.attempt('clock-confirm', {}, host));
      case 'node trust':
        return (
          world.hosts.some(({ isLost }) => isLost) &&
          done(operator.attempt('member-trust', { name: subject }))
        );
      default:
        return false;
    }
  }
}
