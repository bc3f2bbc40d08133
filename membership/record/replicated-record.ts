/**
 * One value that all members store, changed by one controller at a time. It is Paxos over the whole
 * value; the caller elects the controller and picks its term.
 *
 *  1. `lead`: a quorum promises to refuse older terms, and the newest entry among them is stored
 *     again under the new term.
 *  2. `update`: the controller stores the next entry, then a quorum does. That commits it.
 *  3. Members learn committed entries from the controller or from each other. Only committed
 *     entries take effect.
 *
 * An entry that changes the voters needs a majority of both the old and the new voters.
 */
import { Failure, Gate } from '#common';

export interface Ballot {
  readonly term: number;
  readonly controller: string;
}

export interface Position {
  readonly term: number;
  readonly serial: number;
}

export interface Electorate extends Position {
  readonly voters: readonly string[];
  readonly formerVoters: readonly string[];
}

export interface Entry<Value> extends Ballot, Electorate {
  readonly value: Value;
}

export interface RecordState<Value> {
  readonly promised: Ballot;
  readonly accepted: Entry<Value>;
  readonly committed: Entry<Value>;
}

/** The calls between members. A result with another promise is a refusal. */
export interface RecordCalls<Value> {
  promise(ballot: Ballot): Promise<RecordState<Value>>;
  accept(entry: Entry<Value>): Promise<Ballot>;
  learn(entry: Entry<Value>): Promise<void>;
}

export interface RecordParts<Value> {
  readonly self: string;
  readonly state: RecordState<Value>;
  /** Durable when it resolves. One call runs at a time. */
  save(state: RecordState<Value>): Promise<void>;
  /** Every call must settle within a bounded time. */
  peer(name: string): RecordCalls<Value>;
  membersOf(value: Value): readonly string[];
  votersOf(value: Value): readonly string[];
  /** Fetches the other replicated state from `member`, possibly itself, before voters change. */
  catchUp(member: string): Promise<void>;
  /** The committed entry or the leadership has changed. */
  changed(): void;
}

/** A member whose stored state may have been rolled back must not vote from that state. */
export interface Voter {
  hasVote(): boolean;
  /** Restores the vote on the operator's word. */
  trust(): Promise<void>;
  /** State that a vote rests on was stored. */
  wrote(): void;
}

export const isNewer = (one: Position, other: Position): boolean =>
  one.term > other.term || (one.term === other.term && one.serial > other.serial);

export function isQuorum(entry: Electorate, has: (name: string) => boolean): boolean {
  const isMajority = (voters: readonly string[]) => 2 * voters.filter(has).length > voters.length;
  return isMajority(entry.voters) && isMajority(entry.formerVoters);
}

const isSame = (one: Ballot, other: Ballot) =>
  one.term === other.term && one.controller === other.controller;

const isTransition = ({ voters, formerVoters }: Entry<unknown>) =>
  voters.join() !== formerVoters.join();

export class ReplicatedRecord<Value> {
  /** Invariant: `state` changes only after the new state is durable. */
  state: RecordState<Value>;
  voter: Voter | undefined;
  private readonly parts: RecordParts<Value>;
  private readonly lock = new Gate({ name: 'cluster record', inFlightMax: 1, waitingMax: 1_000 });
  private readonly saves = new Gate({ name: 'record file', inFlightMax: 1, waitingMax: 10_000 });
  private led: Ballot | undefined;

  constructor(parts: RecordParts<Value>) {
    this.parts = parts;
    this.state = parts.state;
  }

  get value(): Value {
    return this.state.committed.value;
  }

  get isLeading(): boolean {
    return this.led !== undefined && isSame(this.led, this.state.promised);
  }

  get hasVote(): boolean {
    return this.voter?.hasVote() ?? true;
  }

  readonly calls: RecordCalls<Value> = {
    promise: async (ballot) => {
      // Term 0 only reads the state.
      if (ballot.term > 0) this.checkVote();
      await this.raisePromise(ballot);
      return this.state;
    },
    accept: async (entry) => {
      this.checkVote();
      await this.raisePromise(entry);
      if (isTransition(entry) && entry.controller !== this.parts.self)
        await this.parts.catchUp(entry.controller);
      return this.betweenSaves(async () => {
        const { promised, accepted } = this.state;
        if (isSame(entry, promised) && isNewer(entry, accepted))
          await this.store({ accepted: entry });
        return promised;
      });
    },
    learn: (entry) =>
      this.betweenSaves(async () => {
        const { promised, accepted, committed } = this.state;
        if (!isNewer(entry, committed)) return;
        const { term, controller } = entry;
        await this.store({
          // A rival in the same term has lost.
          promised: term >= promised.term ? { term, controller } : promised,
          accepted: isNewer(entry, accepted) ? entry : accepted,
          committed: entry,
        });
        this.parts.changed();
      }),
  };

  /** After a rollback: takes over whatever this member may have promised or accepted. */
  async restore(others: readonly RecordState<Value>[]): Promise<void> {
    for (const { promised, accepted, committed } of others) {
      await this.calls.learn(committed);
      await this.raisePromise(promised);
      await this.betweenSaves(async () => {
        if (isNewer(accepted, this.state.accepted)) await this.store({ accepted });
      });
    }
    // This member may have used serials of its own term that no other member has seen.
    const { term, controller } = this.state.promised;
    if (controller === this.parts.self) await this.raisePromise({ term: term + 1, controller });
  }

  /** Runs `work` while the disk holds exactly `state`. */
  betweenSaves<T>(work: () => Promise<T>): Promise<T> {
    return this.saves.within(work);
  }

  /**
   * Returns the position at which the term begins. `force` is for a permanently lost majority: it
   * rewrites the newest reachable value, and only the new value's voters count.
   */
  lead(term: number, force?: (value: Value) => Value): Promise<Position> {
    return this.lock.within(async () => {
      const ballot = { term, controller: this.parts.self };
      this.led = undefined;
      if (force !== undefined) await this.voter?.trust();
      this.checkVote();
      await this.raisePromise(ballot);
      this.checkPromised(ballot);
      const states = await this.callOthers(this.state.accepted, (peer) => peer.promise(ballot));
      for (const { promised, committed } of states.values()) {
        await this.raisePromise(promised);
        await this.calls.learn(committed);
      }
      this.checkPromised(ballot);
      states.set(ballot.controller, this.state);
      let newest = this.state.accepted;
      for (const { accepted } of states.values()) if (isNewer(accepted, newest)) newest = accepted;
      const base = force === undefined ? newest : this.forced(newest, force);
      checkQuorum(base, ballot, (name) => states.get(name)?.promised);
      if (isTransition(base))
        for (const name of states.keys())
          if (name !== ballot.controller) await this.parts.catchUp(name);
      await this.commit({ ...base, ...ballot, serial: newest.serial + 1 });
      await this.endTransition(ballot);
      this.checkPromised(ballot);
      this.led = ballot;
      this.parts.changed();
      return { term, serial: newest.serial + 1 };
    });
  }

  resign(): void {
    this.led = undefined;
    this.parts.changed();
  }

  /** A change that fails for lack of a quorum may still take effect under the next `lead`. */
  update(change: (value: Value) => Value): Promise<void> {
    return this.lock.within(async () => {
      const { led } = this;
      if (led === undefined || !this.isLeading) throw notTheController();
      const value = change(this.value);
      if (value === this.value) return;
      const entry = this.next(led, value);
      if (isTransition(entry)) await this.parts.catchUp(led.controller);
      await this.commit(entry);
      await this.endTransition(led);
    });
  }

  private forced(entry: Entry<Value>, force: (value: Value) => Value): Entry<Value> {
    const value = force(entry.value);
    const voters = this.parts.votersOf(value);
    return { ...entry, value, voters, formerVoters: voters };
  }

  private next(ballot: Ballot, value: Value): Entry<Value> {
    const { accepted, committed } = this.state;
    const voters = this.parts.votersOf(value);
    return {
      ...ballot,
      serial: accepted.serial + 1,
      value,
      voters,
      formerVoters: committed.voters,
    };
  }

  /** Until this commits, an election also needs a majority of the former voters. */
  private async endTransition(ballot: Ballot): Promise<void> {
    const { committed } = this.state;
    if (isTransition(committed)) await this.commit(this.next(ballot, committed.value));
  }

  private async commit(entry: Entry<Value>): Promise<void> {
    // Stored locally first, so that a restarted controller never reuses a serial.
    const own = await this.calls.accept(entry);
    this.checkPromised(entry);
    const promises = await this.callOthers(entry, (peer) => peer.accept(entry));
    promises.set(this.parts.self, own);
    for (const promised of promises.values()) await this.raisePromise(promised);
    this.checkPromised(entry);
    checkQuorum(entry, entry, (name) => promises.get(name));
    await this.calls.learn(entry);
    await this.callOthers(entry, (peer) => peer.learn(entry));
  }

  /** Returns the results of the successful calls. */
  private async callOthers<Answer>(
    { value, formerVoters }: Entry<Value>,
    call: (peer: RecordCalls<Value>) => Promise<Answer>,
  ): Promise<Map<string, Answer>> {
    const names = new Set([...this.parts.membersOf(value), ...formerVoters]);
    names.delete(this.parts.self);
    const answers = new Map<string, Answer>();
    await Promise.allSettled(
      [...names].map(async (name) => answers.set(name, await call(this.parts.peer(name)))),
    );
    return answers;
  }

  private raisePromise({ term, controller }: Ballot): Promise<void> {
    return this.betweenSaves(async () => {
      if (term <= this.state.promised.term) return;
      await this.store({ promised: { term, controller } });
      this.parts.changed();
    });
  }

  private checkVote(): void {
    if (this.hasVote) return;
    const message = `Member ${this.parts.self} has no vote until the others have vouched for its state. See \`pileus status\``;
    throw new Failure('unreachable', 'no-member-quorum', message);
  }

  private checkPromised(ballot: Ballot): void {
    const { promised } = this.state;
    if (isSame(ballot, promised)) return;
    const message = `Term ${ballot.term} is stale: member ${promised.controller} has claimed term ${promised.term}. Check the controller with \`pileus status\``;
    throw new Failure('conflict', 'stale-term', message);
  }

  private async store(change: Partial<RecordState<Value>>): Promise<void> {
    const state = { ...this.state, ...change };
    await this.parts.save(state);
    this.state = state;
    this.voter?.wrote();
  }
}

function checkQuorum(
  entry: Entry<unknown>,
  ballot: Ballot,
  promiseOf: (name: string) => Ballot | undefined,
): void {
  requireQuorum(entry, (name) => {
    const promised = promiseOf(name);
    return promised !== undefined && isSame(promised, ballot);
  });
}

export function requireQuorum(entry: Electorate, has: (name: string) => boolean): void {
  if (isQuorum(entry, has)) return;
  const missing = new Set([...entry.voters, ...entry.formerVoters].filter((name) => !has(name)));
  const message = `The cluster has no quorum without ${[...missing].join(', ')}. Check these members, their disks and the network`;
  throw new Failure('unreachable', 'no-member-quorum', message);
}

export const notTheController = (): Failure =>
  new Failure('busy', 'not-the-controller', 'The controller has changed. Retry the request');
