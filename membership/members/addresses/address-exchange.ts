/**
 * How members find each other after a change of address (../DESIGN.md).
 *
 *  1. A hint says where a missing member may be: its beacon, another member, or the operator.
 *  2. Both ends connect with mutual TLS, and each states its own address and those that it knows.
 *  3. A stated address is adopted unless the member still answers at the old one, as the original
 *     of a clone does. The other addresses are new hints.
 *
 * Heartbeats tell a member which address the others have for it, so a lost exchange is repeated.
 */
import type { Duplex } from 'node:stream';
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { backoffMs, Failure, ifReachable, messageOf, repeatPoll, unlessLate } from '#common';
import { readLine } from '#wire/rpc/read-line';
import { type BaseAddress, isSameBaseAddress, portOf } from '../../ports.ts';
import { JoinRequest, joinAddress } from '../joining/join-request.ts';
import type { Member } from '../member.ts';
import type { MemberCore } from '../member-core.ts';
import type { MeshTransport } from '../mesh/transport.ts';
import type { Beacon } from './link-beacon.ts';

const Address = Type.Pick(JoinRequest, ['host', 'portBase']);
const Statement = Type.Object({
  own: Address,
  /** By member ID. */
  others: Type.Record(Type.String(), Address),
});
type Statement = Static<typeof Statement>;

const protocol = 'addresses-1';
const roundMs = 1_000;
const searchBackoff = { firstMs: roundMs, maxMs: 15_000 };
/**
 * Anyone on the link can send beacons, and each costs a connection. This limit applies both per
 * round and at any one time.
 */
const beaconsMax = 64;

export class AddressExchange {
  private readonly core: MemberCore;
  private readonly transport: MeshTransport;
  private readonly beacon: Beacon | undefined;
  /** The names of the members that have another address for this member. */
  private readonly misinformed = new Set<string>();
  private readonly triedHints = new Set<string>();
  /** The IDs of the members whose old address is being probed. */
  private readonly probing = new Set<string>();
  private openHints = 0;
  private search = { missing: '', attempts: 0, nextMs: 0 };

  constructor(core: MemberCore, transport: MeshTransport, beacon?: Beacon) {
    this.core = core;
    this.transport = transport;
    this.beacon = beacon;
    const { mesh, reports } = core;
    mesh.accept(protocol, (socket, from) => this.inBackground(this.answer(socket, from)));
    reports.add<string | undefined>('address', {
      write: (caller) => {
        const member = mesh.others.get(caller)?.member;
        return member && joinAddress(member);
      },
      read: (member, address) => {
        if (address !== undefined && address !== joinAddress(mesh.self))
          this.misinformed.add(member);
      },
    });
  }

  start(opened: AsyncDisposableStack): void {
    const { clock, log, observers } = this.core;
    opened.defer(() => this.beacon?.close());
    const run = () => this.round();
    repeatPoll({ clock, log, observers, name: 'finding members', everyMs: roundMs, run }, opened);
  }

  /** For `pileus node find`. Returns the name of the member at `host`. */
  async find(host: string, portBase?: number): Promise<string> {
    const { self } = this.core.mesh;
    const answers = await Promise.all(
      this.peers().map(async (member) => {
        const address = { host, portBase: portBase ?? member.portBase };
        return (await this.visit({ ...member, ...address })) ? member.name : undefined;
      }),
    );
    const name = answers.find((one) => one !== undefined);
    if (name !== undefined) return name;
    const port = portOf(portBase ?? self.portBase, 'hosts');
    const message = `No other member of this cluster answers at ${host}. Start it there with \`pileus up --host ${host}\`, and check that TCP port ${port} is open`;
    throw new Failure('unreachable', 'member-unreachable', message);
  }

  private peers(): Member[] {
    return [...this.core.mesh.others.values()].map(({ member }) => member);
  }

  /** A member that has moved may still be reachable by a detour, which devices do not use. */
  private isLinked(name: string): boolean {
    const { mesh } = this.core;
    return name === mesh.self.name || mesh.others.get(name)?.last !== undefined;
  }

  private async round(): Promise<void> {
    const { mesh, clock } = this.core;
    this.triedHints.clear();
    for (const member of this.peers())
      if (this.misinformed.has(member.name)) this.inBackground(this.visit(member));
    this.misinformed.clear();
    const missing = mesh
      .list()
      .flatMap(({ name }) => (this.isLinked(name) ? [] : name))
      .join();
    if (missing !== this.search.missing) this.search = { missing, attempts: 0, nextMs: 0 };
    if (missing === '') return this.beacon?.close();
    if (clock.monotonicMs() < this.search.nextMs) return;
    const attempt = this.search.attempts++;
    this.search.nextMs = clock.monotonicMs() + backoffMs(attempt, searchBackoff);
    const reachable = this.peers().filter(({ name }) => this.isLinked(name));
    const informant = reachable[attempt % reachable.length];
    if (informant !== undefined) this.inBackground(this.visit(informant));
    await this.beacon?.announce((id, address) => {
      // The hints of members are not limited, so a flood of beacons cannot displace them.
      if (Math.max(this.triedHints.size, this.openHints) < beaconsMax) this.hint(id, address);
    });
  }

  private hint(id: string, address: BaseAddress): void {
    const member = this.peers().find((one) => one.id === id);
    if (member === undefined || isSameBaseAddress(member, address)) return;
    if (this.isLinked(member.name)) return;
    const key = `${id} ${joinAddress(address)}`;
    if (this.triedHints.has(key)) return;
    this.triedHints.add(key);
    this.openHints++;
    const visit = this.visit({ ...member, host: address.host, portBase: address.portBase });
    this.inBackground(visit.finally(() => this.openHints--));
  }

  /** Returns whether the member answers at the address that `member` has. */
  private async visit(member: Member): Promise<boolean> {
    const statement = await this.ask(member);
    if (statement !== undefined) await this.consider(member.id, statement);
    return statement !== undefined;
  }

  private async ask(member: Member): Promise<Statement | undefined> {
    const { memberTimeoutMs } = this.core.settings;
    const socket = await ifReachable(this.transport.dial(member, protocol, memberTimeoutMs));
    if (socket === undefined) return undefined;
    socket.write(this.statementLine());
    return await this.readStatement(socket).finally(() => socket.destroy());
  }

  private async answer(socket: Duplex, from: Member): Promise<void> {
    const statement = await this.readStatement(socket);
    if (statement === undefined) return void socket.destroy();
    const closed = new Promise((resolve) => socket.once('close', resolve));
    socket.resume().end(this.statementLine());
    // Adopting an address ends all connections with that member, which could lose the answer.
    await unlessLate(this.core.clock, this.core.settings.memberTimeoutMs, closed);
    socket.destroy();
    await this.consider(from.id, statement);
  }

  private async consider(id: string, { own, others }: Statement): Promise<void> {
    const { core, probing } = this;
    for (const [other, address] of Object.entries(others)) this.hint(other, address);
    const known = this.peers().find((one) => one.id === id);
    if (known === undefined || isSameBaseAddress(known, own) || probing.has(id)) return;
    probing.add(id);
    const atOld = await this.ask(known).finally(() => probing.delete(id));
    // One process can answer at both addresses, as after a change from an IP address to its name.
    const hasMoved =
      atOld === undefined ? !this.isLinked(known.name) : isSameBaseAddress(atOld.own, own);
    const recorded = core.record.value.members.find((one) => one.id === id);
    if (!hasMoved || recorded === undefined) return;
    const facts = { member: known.name, from: joinAddress(known), to: joinAddress(own) };
    core.log.info(facts, 'a member has a new address');
    core.addresses.learn(recorded, own);
    core.updateMesh();
  }

  private statementLine(): string {
    const addressOf = ({ host, portBase }: BaseAddress) => ({ host, portBase });
    const statement: Statement = {
      own: addressOf(this.core.mesh.self),
      others: Object.fromEntries(this.peers().map((member) => [member.id, addressOf(member)])),
    };
    return `${JSON.stringify(statement)}\n`;
  }

  /** Undefined if no statement arrives in time. */
  private async readStatement(socket: Duplex): Promise<Statement | undefined> {
    const { clock, settings } = this.core;
    const arrival = new Promise<string | undefined>((resolve) => {
      readLine(socket, resolve);
      socket.once('close', () => resolve(undefined));
    });
    const line = await unlessLate(clock, settings.memberTimeoutMs, arrival);
    return line === undefined ? undefined : Value.Parse(Statement, JSON.parse(line));
  }

  private inBackground(exchange: Promise<unknown>): void {
    exchange.catch((error: unknown) =>
      this.core.log.warn(`an exchange of addresses failed: ${messageOf(error)}`),
    );
  }
}
