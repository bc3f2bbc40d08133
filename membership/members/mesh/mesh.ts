/**
 * The full mesh of members. Calls to a peer share one connection; each stream has its own. Both
 * take a detour through a third member while the direct link is broken.
 */

import { type Duplex, duplexPair } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import type { Clock, Failure, Logger } from '#common';
import { callResult } from '#wire/rpc/call-result';
import { readLine } from '#wire/rpc/read-line';
import { RpcChannel } from '#wire/rpc/rpc-channel';
import { activeMembers, type MemberEntry } from '../../record/cluster-record.ts';
import { Listeners } from '../listeners.ts';
import {
  areLinked,
  brokenLinksOf,
  findIntermediary,
  isConnected,
  type Verdict,
} from '../liveness/verdict.ts';
import type { Member, Peers } from '../member.ts';
import { acceptDetours, Detour } from './detour.ts';
import { Peer, type PeerParts, type PeerRoot } from './peer.ts';
import type { Heartbeat } from './short-heartbeats.ts';
import { HeartbeatWriter } from './short-heartbeats.ts';
import { type MeshTransport, memberUnreachable } from './transport.ts';

export interface MeshParts {
  readonly self: Member;
  readonly clock: Clock;
  readonly log: Logger;
  readonly timeoutMs: number;
  readonly transport: MeshTransport;
  wasRemoved(id: string): boolean;
  verdict(): Verdict;
  /** Whether heartbeats may be sent only once a second. */
  isResting(): boolean;
  /** `caller` is undefined for a machine that is not in this member's record. */
  answer(caller: string | undefined): Heartbeat;
  onHeartbeat(member: string, heartbeat: Heartbeat, sentMs: number): void;
}

const callsProtocol = 'calls';
/** An unused detour is kept for this long, in case the link fails again. */
const detourKeptMs = 10_000;

export class Mesh implements Peers {
  readonly self: Member;
  /** The direct connections to all others by name, including those that are still joining. */
  readonly others = new Map<string, Peer>();
  private readonly detours = new Map<string, Detour>();
  private readonly parts: MeshParts;
  private readonly listeners: Listeners;
  private readonly services = new Map<string, object>();
  private readonly protocols = new Map<string, (socket: Duplex, from: Member) => void>();
  private active: readonly Member[] = [];
  private isClosed = false;

  constructor(parts: MeshParts) {
    this.parts = parts;
    this.self = parts.self;
    this.listeners = new Listeners(parts.log);
    acceptDetours(this, parts.log);
  }

  list(): readonly Member[] {
    return this.active;
  }

  follow(listener: () => void): () => void {
    return this.listeners.add(listener);
  }

  isReachable(name: string): boolean {
    return name === this.self.name || this.lastHeartbeat(name) !== undefined;
  }

  /** The member's latest answer, while it is reachable directly or by a detour. */
  lastHeartbeat(name: string): Heartbeat | undefined {
    return this.others.get(name)?.last ?? this.detours.get(name)?.peer.last;
  }

  /** The refusals of the running members whose release cannot run beside this member's release. */
  mismatches(): Failure[] {
    return [...this.others.values()].flatMap(({ mismatch }) => mismatch ?? []);
  }

  verdict(): Verdict {
    return this.parts.verdict();
  }

  offer<Calls extends object>(service: string, calls: Calls): void {
    this.services.set(service, calls);
  }

  of<Calls extends object>(member: string, service: string): Calls {
    const invoke = async (method: string, args: readonly unknown[]) => {
      if (member === this.self.name) return this.perform(service, method, args);
      const detour = this.detours.has(member) ? await this.chooseDetour(member) : undefined;
      return (detour ?? this.peer(member).connected()).call(service, method, args);
    };
    const onIgnored = (err: unknown) =>
      this.parts.log.warn({ err, member, service }, 'a call to a member failed');
    return new Proxy({} as Calls, {
      get: (_, method) =>
        typeof method === 'string' && method !== 'then'
          ? (...args: unknown[]) => callResult(invoke(method, args), onIgnored)
          : undefined,
    });
  }

  /** Calls all other members in parallel, and returns the results of the successful calls. */
  async gather<Calls extends object, Answer>(
    service: string,
    invoke: (calls: Calls) => Promise<Answer>,
  ): Promise<Map<string, Answer>> {
    const answers = new Map<string, Answer>();
    const invokeOne = async (member: string) => {
      try {
        answers.set(member, await invoke(this.of<Calls>(member, service)));
      } catch (err) {
        if (this.isReachable(member))
          this.parts.log.warn({ err, member, service }, 'a call to a member failed');
      }
    };
    await Promise.all([...this.others.keys()].map(invokeOne));
    return answers;
  }

  accept(protocol: string, take: (socket: Duplex, from: Member) => void): void {
    this.protocols.set(protocol, take);
  }

  async connect(member: string, protocol: string): Promise<Duplex> {
    if (member === this.self.name) return this.connectLocally(protocol);
    const detour = await this.chooseDetour(member);
    return detour?.openStream(protocol) ?? this.connectDirectly(member, protocol);
  }

  async connectDirectly(member: string, protocol: string): Promise<Duplex> {
    const peer = this.peer(member);
    peer.connected();
    const socket = await this.dial(peer.member, protocol);
    peer.track(socket);
    return socket;
  }

  /** Serves an incoming connection. The transport has verified that `id` is the caller's. */
  take(socket: Duplex, id: string): void {
    this.findById(id)?.track(socket);
    this.serve(socket, id);
  }

  /** Like `take`, but the connection does not end with the direct link to the caller. */
  serve(socket: Duplex, id: string): void {
    const find = () => this.findById(id);
    readLine(socket, (protocol) => {
      const [peer, take] = [find(), this.protocols.get(protocol)];
      if (protocol === callsProtocol) return this.serveCalls(socket, id, find);
      if (peer === undefined || take === undefined) return void socket.destroy();
      socket.allowHalfOpen = true;
      socket.write('\n');
      take(socket, peer.member);
    });
  }

  update(members: readonly MemberEntry[]): void {
    if (this.isClosed) return;
    for (const [name, peer] of this.others) {
      if (members.some((one) => isDeepStrictEqual(memberOf(one), peer.member))) continue;
      peer.close();
      this.others.delete(name);
      this.closeDetour(name);
    }
    for (const member of members)
      if (member.name !== this.self.name && !this.others.has(member.name)) this.add(member);
    const active = activeMembers({ members }).map(memberOf);
    if (isDeepStrictEqual(active, this.active)) return;
    this.active = active;
    this.listeners.notify();
  }

  /** Opens and closes the detours. Called with each new verdict. */
  reroute(verdict: Verdict): void {
    if (this.isClosed) return;
    const { self, detours } = this;
    const nowMs = this.parts.clock.monotonicMs();
    for (const [name, { member }] of this.others) {
      const isLinked = areLinked(verdict, self.name, name);
      const find = () => findIntermediary(this.verdict(), [self.name, name]);
      if (!isLinked && !detours.has(name) && find() !== undefined) {
        const parts = { ...this.peerParts(member), mesh: this, callsProtocol };
        detours.set(name, new Detour({ ...parts, findIntermediary: find }));
      }
      const detour = detours.get(name);
      if (detour === undefined) continue;
      if (!isLinked) detour.neededMs = nowMs;
      const isUseless = !isLinked && ![self.name, name].every((end) => isConnected(verdict, end));
      if (isUseless || (detour.uses === 0 && nowMs - detour.neededMs > detourKeptMs))
        this.closeDetour(name);
    }
  }

  close(): void {
    this.isClosed = true;
    for (const peer of [...this.others.values(), ...this.detours.values()]) peer.close();
  }

  private add(member: MemberEntry): void {
    const dial = () => this.dial(member, callsProtocol);
    this.others.set(member.name, new Peer({ ...this.peerParts(memberOf(member)), dial }));
  }

  private peerParts(member: Member): Omit<PeerParts, 'dial'> {
    return {
      ...this.parts,
      member,
      onHeartbeat: (heartbeat, sentMs) => this.parts.onHeartbeat(member.name, heartbeat, sentMs),
      changed: () => this.listeners.notify(),
    };
  }

  private findById(id: string): Peer | undefined {
    return this.others.values().find(({ member }) => member.id === id);
  }

  /** A link that flaps, or that only one side can open, counts as broken and is avoided. */
  private async chooseDetour(name: string): Promise<Detour | undefined> {
    const detour = this.detours.get(name);
    if (detour === undefined) return undefined;
    if (this.others.get(name)?.last === undefined) await detour.tried;
    else if (!brokenLinksOf(this.verdict(), this.self.name).includes(name)) return undefined;
    return detour.peer.last === undefined ? undefined : detour;
  }

  private closeDetour(name: string): void {
    const wasReachable = this.isReachable(name);
    this.detours.get(name)?.close();
    this.detours.delete(name);
    if (wasReachable !== this.isReachable(name)) this.listeners.notify();
  }

  private serveCalls(socket: Duplex, id: string, find: () => Peer | undefined): void {
    const checkRelease = () => {
      const mismatch = find()?.mismatch;
      if (mismatch !== undefined) throw memberUnreachable(this.self.name, mismatch.message);
    };
    const answer = () => this.parts.answer(find()?.member.name);
    const writer = new HeartbeatWriter();
    const root: PeerRoot = {
      answersPings: true,
      heartbeat: async () => {
        checkRelease();
        return answer();
      },
      call: async (service, method, args) => {
        checkRelease();
        // A machine that joined while this member was down proves that with a newer record.
        const isNews = `${service}.${method}` === 'record.learn' && !this.parts.wasRemoved(id);
        if (find() === undefined && !isNews)
          throw memberUnreachable(this.self.name, 'it does not know the caller as a member');
        return this.perform(service, method, args);
      },
    };
    socket.write('\n');
    new RpcChannel(socket, {
      peer: 'connection to the calling member',
      root: async () => root,
      onError: (err) => this.parts.log.warn({ err }, 'a callback to a member failed'),
      onPing: () => (find()?.mismatch === undefined ? writer.write(answer()) : Buffer.alloc(0)),
    });
    void find()?.connect();
  }

  private perform(service: string, method: string, args: readonly unknown[]): unknown {
    const calls = this.services.get(service);
    const call: unknown = calls && Reflect.get(calls, method);
    if (typeof call === 'function') return Reflect.apply(call, calls, args);
    throw memberUnreachable(this.self.name, `it does not offer ${service}.${method} yet`);
  }

  private connectLocally(protocol: string): Duplex {
    const take = this.protocols.get(protocol);
    if (take === undefined)
      throw memberUnreachable(this.self.name, `it does not accept ${protocol}`);
    const [near, far] = duplexPair();
    near.once('close', () => near.writableEnded || far.destroy());
    far.once('close', () => far.writableEnded || near.destroy());
    take(far, this.self);
    return near;
  }

  private peer(name: string): Peer {
    const peer = this.others.get(name);
    if (peer === undefined) throw memberUnreachable(name, 'it is not a member of this cluster');
    return peer;
  }

  private dial(member: Member, protocol: string): Promise<Duplex> {
    return this.parts.transport.dial(member, protocol, this.parts.timeoutMs);
  }
}

export function memberOf(entry: MemberEntry): Member {
  const { state: _state, devices: _devices, isPlaced: _isPlaced, ...member } = entry;
  return member;
}
