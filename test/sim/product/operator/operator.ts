/** Makes the calls that the commands make, at a member's control socket. */
import { Failure, type Random } from '#common';
import type { CallArguments, CallName, CallResult } from '#core/control/calls/call-table';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { Finding } from '#replicator/verify/index';
import { HttpClient } from '../clients/http.ts';
import { pick } from '../draws.ts';
import type { Host } from '../machine/host.ts';
import { SimulatedNet } from '../machine/sockets.ts';
import type { World } from '../world.ts';

const commandMsMax = 180_000;

export class Operator {
  readonly random: Random;
  private readonly world: World;
  /** Why the last call failed. */
  private refusal = '';

  constructor(world: World) {
    this.world = world;
    this.random = world.randomFor('operator');
  }

  /** Undefined if the command fails. It runs on any member unless `host` is given. */
  async attempt<Name extends CallName>(
    name: Name,
    args: CallArguments<Name>,
    host: Host = pick(
      this.random,
      this.world.running.length > 0 ? this.world.running : this.world.hosts,
    ),
  ): Promise<NonNullable<CallResult<Name>> | undefined> {
    const { world } = this;
    const owner = { ...world.clients, host: host.address };
    const net = new SimulatedNet(world.network, owner, false);
    const http = new HttpClient(world, net, { path: `${host.root}/run/control.sock` });
    const request = { method: 'POST', path: `/${name}`, body: JSON.stringify(args) };
    const { body, isCut } = await http.send(
      { host: 'control', port: 1 },
      { ...request, timeoutMs: commandMsMax },
    );
    http.close();
    const last = isCut ? {} : JSON.parse(String(body).trim().split('\n').at(-1) ?? '');
    if (last.failure?.kind === 'bug')
      world.report('crash', `${name} fails: ${last.failure.message}`);
    const isDone = 'result' in last;
    this.refusal = last.failure?.message ?? `${host.name} does not answer`;
    if (name !== 'status' || !isDone)
      world.note(
        `${name} ${request.body.slice(0, 120)} on ${host.name}: ${isDone ? 'done' : this.refusal}`,
      );
    return isDone ? (last.result ?? {}) : undefined;
  }

  /** For a healthy cloud, where a command may have to be repeated but must succeed. */
  async must<Name extends CallName>(name: Name, args: CallArguments<Name>, host?: Host) {
    for (let attempt = 0; attempt < 6; attempt++) {
      const result = await this.attempt(name, args, host);
      if (result !== undefined) return result;
      await this.world.awake(1000 * 2 ** attempt);
    }
    const message = `${name} ${JSON.stringify(args)} keeps failing: ${this.refusal}`;
    this.world.report('availability', message);
    throw new Failure('closed', 'violation', message);
  }

  status(host?: Host): Promise<CloudStatus | undefined> {
    return this.attempt('status', {}, host);
  }

  /** `pileus verify`. Undefined if it could not finish. */
  async verify(deep: boolean): Promise<Finding[] | undefined> {
    const findings: Finding[] = [];
    for (let after: CallArguments<'verify'>['after']; ;) {
      const page = await this.attempt('verify', { deep, ...(after && { after }) });
      if (page === undefined) return undefined;
      findings.push(...page.findings);
      if (page.next === undefined) return findings;
      after = page.next as typeof after;
    }
  }
}
