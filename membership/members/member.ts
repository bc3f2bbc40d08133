/** The members of a cluster, as each addresses the others. */

import type { Duplex } from 'node:stream';
import type { MemberEntry } from '../record/cluster-record.ts';
import type { Verdict } from './liveness/verdict.ts';

/** Calls and streams between members, over mutual TLS. A member can also call itself. */
export interface Peers {
  readonly self: Member;
  /**
   * In order of joining, including this member. A joining machine is listed once it has started.
   */
  list(): readonly Member[];
  /**
   * Called when the list or a member's reachability changes. Returns a function that unsubscribes.
   */
  follow(listener: () => void): () => void;
  /**
   * Whether calls and streams reach the member, directly or through a third member. Calls to a
   * silent member fail after about 3 s.
   */
  isReachable(name: string): boolean;
  /** Who is alive, by the reports of all members. Whatever acts on a member's death asks this. */
  verdict(): Verdict;
  /** `calls` is a plain object of async functions, with the types that `wire/rpc/` can carry. */
  offer<Calls extends object>(service: string, calls: Calls): void;
  /** Survives reconnections. Calls fail `unreachable`, also before the service is offered. */
  of<Calls extends object>(member: string, service: string): Calls;
  accept(protocol: string, take: (socket: Duplex, from: Member) => void): void;
  connect(member: string, protocol: string): Promise<Duplex>;
}

export type Member = Omit<MemberEntry, 'state' | 'devices' | 'isPlaced'>;
