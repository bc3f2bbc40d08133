/** The addresses at which a compute-only host reaches the cloud: configured, or learned later. */
import * as fs from 'node:fs';
import { Failure, ifThere, messageOf } from '#common';
import type { ClusterPort } from '#membership/cluster-port';
import { type Greeting, readGreeting } from './greeting.ts';

export class KnownMembers {
  current: ClusterPort;
  private readonly configured: ClusterPort;
  private readonly file: string;
  private known: Greeting;
  private turn = 0;

  constructor(configured: ClusterPort, file: string) {
    this.configured = configured;
    this.current = configured;
    this.file = file;
    try {
      this.known = readGreeting(
        JSON.parse(ifThere(() => fs.readFileSync(file, 'utf8')) ?? '{}'),
        0,
      );
    } catch (error) {
      const message = `${file} is unreadable (${messageOf(error)}). Remove it; the host then contacts the address in its settings file`;
      throw new Failure('corrupt', 'members-damaged', message, { cause: error });
    }
  }

  get isCluster(): boolean {
    return this.known.term !== undefined;
  }

  /** Fails for a controller of an older term. */
  greeted(value: unknown): void {
    const greeting = readGreeting(value, this.known.term ?? 0);
    const text = JSON.stringify({ version: 1, ...greeting });
    if (text === JSON.stringify({ version: 1, ...this.known })) return;
    this.known = greeting;
    fs.writeFileSync(`${this.file}.new`, text, { flush: true });
    fs.renameSync(`${this.file}.new`, this.file);
  }

  /** Moves on to another address. False if there is none. */
  next(): boolean {
    const all = [this.configured, ...(this.known.members ?? [])];
    for (const _ of all) {
      const { host, port } = all[++this.turn % all.length] ?? this.configured;
      if (host === this.current.host && port === this.current.port) continue;
      this.current = { host, port };
      return true;
    }
    return false;
  }
}
