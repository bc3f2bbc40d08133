/** The join tokens of members, stored as hashes in `ring/invitations.json` for an hour. */

import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import type { Files } from '#common';
import { type Clock, Failure, ifThere, type Random, randomHex } from '#common';
import { type DataFolder, writePrivate } from '../folder/data-folder.ts';
import { hashOf, isTokenValid, tokenLifeUs } from './join-tokens.ts';

const Stored = Type.Object({
  secretHash: Type.String(),
  untilUs: Type.Number(),
  machines: Type.Integer(),
  /** The addresses that have used the token. A join that is repeated counts once. */
  usedBy: Type.Array(Type.String()),
});
type Stored = Static<typeof Stored>;
const File = Type.Object({ version: Type.Literal(1), invitations: Type.Array(Stored) });

/** Beyond this number, the oldest token expires early. */
const invitationsMax = 100;

export class Invitations {
  private readonly files: Files;
  private readonly path: string;
  private readonly clock: Clock;

  constructor(folder: DataFolder, clock: Clock) {
    this.files = folder.files;
    this.path = folder.path('ring', 'invitations.json');
    this.clock = clock;
  }

  /** Returns the secret. */
  create(machines: number, random: Random): string {
    const secret = randomHex(random, 24);
    const untilUs = this.clock.latestUs() + tokenLifeUs;
    const created = { secretHash: hashOf(secret), untilUs, machines, usedBy: [] };
    this.save([...this.all(), created].slice(-invitationsMax));
    return secret;
  }

  check(secret: string, address: string): void {
    const invitation = this.all().find(({ secretHash }) => secretHash === hashOf(secret));
    if (
      invitation !== undefined &&
      new Set([...invitation.usedBy, address]).size <= invitation.machines
    )
      return;
    const message = 'The join token has expired or is used up. Create another with `pileus invite`';
    throw new Failure('denied', 'not-admitted', message);
  }

  use(secret: string, address: string): void {
    this.check(secret, address);
    const used = (one: Stored) => ({ ...one, usedBy: [...new Set([...one.usedBy, address])] });
    this.save(this.all().map((one) => (one.secretHash === hashOf(secret) ? used(one) : one)));
  }

  private all(): Stored[] {
    const text = ifThere(() => this.files.readFileSync(this.path, 'utf8'));
    if (text === undefined) return [];
    const document: unknown = JSON.parse(text);
    if (!Value.Check(File, document)) {
      const message = 'The join token file is corrupt. Delete it and create new tokens';
      throw new Failure('corrupt', 'tokens-damaged', message, { facts: { path: this.path } });
    }
    return document.invitations.filter(({ untilUs }) => isTokenValid(this.clock, untilUs));
  }

  private save(invitations: readonly Stored[]): void {
    writePrivate(this.files, this.path, `${JSON.stringify({ version: 1, invitations })}\n`);
  }
}
