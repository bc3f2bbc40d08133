/** An operator who runs one `pileus region` command at a time, and repeats it until it succeeds. */
import { Failure, pollUntil } from '#common';
import type { RegionHandlers } from '#replicator/regions/call-table';
import type { SimulationRun } from '../../failover/scene.ts';
import type { RunningMember, SimRegion } from './sim-region.ts';

type Command = (commands: RegionHandlers, member: RunningMember) => Promise<unknown> | unknown;

const commandMsMax = 300_000;
const quiet = () => {};

export class RegionOperator {
  /** The regions that should be in the directory. */
  joined: readonly SimRegion[];
  private readonly scene: SimulationRun;
  private readonly all: readonly SimRegion[];
  private readonly usedTokens: string[] = [];

  constructor(scene: SimulationRun, all: readonly SimRegion[]) {
    this.scene = scene;
    this.all = all;
    this.joined = all.slice(0, 1);
  }

  get outsiders(): SimRegion[] {
    return this.all.filter((region) => !this.joined.includes(region));
  }

  act(): Promise<void> {
    const { scene, joined, outsiders } = this;
    const mayGrow = outsiders.length > 0;
    if (joined.length === 1 || (mayGrow && scene.random.below(4) > 0))
      return this.join(scene.pick(outsiders));
    const [region, target] = [scene.pick(joined), scene.pick(joined)];
    return region === target ? this.moveHome(region) : this.remove(region, target);
  }

  /** After `wait` or `verify`, the peers have all writes, unless they were rolled back since. */
  async confirm(): Promise<void> {
    const { scene, joined } = this;
    const region = scene.pick(joined);
    const isVerify = scene.random.below(2) === 0;
    await this.run(region, async (commands, { clock, link }) => {
      // A region that was rolled back may not know all of its peers yet.
      const known = link.store.peers.map(({ name }) => name);
      const [startedUs, startedMs] = [clock.nowUs(), clock.monotonicMs()];
      if (!isVerify) await commands['region-wait']({ timeoutS: 30 }, quiet);
      else if (!(await commands['region-verify']({}, quiet)).verified)
        throw new Failure('busy', 'not-verified', 'The command exits with 1');
      for (const peer of joined.filter(({ name }) => known.includes(name)))
        scene.check(
          peer.writes.completeUntilUs(region.name) >= startedUs ||
            (peer.rolledBackAtMs ?? 0) >= startedMs,
          `${isVerify ? 'verify' : 'wait'} succeeds in ${region.name}, but ${peer.name} lacks writes`,
        );
    });
  }

  /** Neither another region nor a removed one may join with a token that was used. */
  async reuseToken(): Promise<void> {
    const { scene, outsiders, usedTokens } = this;
    if (outsiders.length === 0) return;
    const region = scene.pick(outsiders);
    const token = scene.pick(usedTokens);
    const code = await this.runOnce(region, (commands) =>
      commands['region-join']({ token }, quiet),
    );
    scene.check(code !== undefined, `${region.name} joined with a used token`);
  }

  private async join(newcomer: SimRegion): Promise<void> {
    const inviter = this.scene.pick(this.joined);
    this.scene.note(`${inviter.name} invites ${newcomer.name}`);
    let token = '';
    await this.run(inviter, async (commands) => {
      ({ token } = await commands['region-invite']({ name: inviter.name }, quiet));
    });
    await this.run(newcomer, async (commands) => {
      const { directory } = await newcomer.storedRecord();
      if (directory.regions.length === 1)
        await commands['region-join']({ token, name: newcomer.name }, quiet);
    });
    this.usedTokens.push(token);
    this.joined = [...this.joined, newcomer];
  }

  private async remove(region: SimRegion, target: SimRegion): Promise<void> {
    const { name } = target;
    const lost = this.scene.random.below(2) === 0;
    this.scene.note(`${region.name} removes ${name}${lost ? ' as lost' : ''}`);
    await this.run(region, async (commands) => {
      const { directory } = await region.storedRecord();
      if (directory.regions.some((entry) => entry.name === name))
        await commands['region-remove']({ name, lost }, quiet);
    });
    this.joined = this.joined.filter((other) => other !== target);
  }

  private moveHome(region: SimRegion): Promise<void> {
    const args = { name: region.name, identityHome: true, force: this.scene.random.below(2) === 0 };
    this.scene.note(`${region.name} becomes identity's home`);
    return this.run(region, (commands) => commands['region-set'](args, quiet));
  }

  private async run(region: SimRegion, command: Command): Promise<void> {
    const { scene } = this;
    let code: string | undefined;
    await pollUntil({ clock: scene.clock, everyMs: 2_000, limitMs: commandMsMax }, async () => {
      code = await this.runOnce(region, command);
      return code === undefined;
    });
    scene.check(code === undefined, `a command in ${region.name} keeps failing with ${code}`);
  }

  /** Returns the code of the failure. The command of a member that crashes never returns. */
  private async runOnce(region: SimRegion, command: Command): Promise<string | undefined> {
    const { scene } = this;
    if (region.running.length === 0) return 'no-member';
    const member = scene.pick(region.running);
    const { link, clock, address } = member;
    let outcome: { readonly code: string | undefined } | undefined;
    scene.operations++;
    void scene
      .attempt(async () => command(link.commands, member))
      .then((code) => {
        outcome = { code };
      });
    const polling = { clock: scene.clock, everyMs: 200, limitMs: commandMsMax };
    await pollUntil(polling, () => outcome !== undefined || !clock.isAlive);
    const { code } = outcome ?? { code: 'no-result' };
    scene.note(`command on ${address}: ${code ?? 'ok'}`);
    return code;
  }
}
