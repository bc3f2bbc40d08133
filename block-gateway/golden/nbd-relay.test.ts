/** The messages that open an NBD relay, as members of 88e80482 send them. */
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { duplexPair } from 'node:stream';
import { expect, test } from 'vitest';
import { Failure } from '#common';
import type { NbdExports } from '../nbd/exports.ts';
import { type Handshake, type HandshakeOptions, handshakeBytesMax } from '../nbd/handshake.ts';
import { HandshakeInput } from '../nbd/input.ts';
import { acceptRelay, openRelay } from '../routing/nbd-relay.ts';

const golden = (name: string) =>
  fs.readFileSync(join(import.meta.dirname, `nbd-relay-1-${name}.bin`));

const client = {
  local: false,
  tls: true,
  remote: true,
  identity: 'key-1',
  subject: 'CN=client',
  host: 'h1',
};

async function relayWith(reply: Buffer) {
  const [stream, holder] = duplexPair();
  const contexts = ['base:allocation', undefined];
  const opening = openRelay(stream, { name: 'disk', structured: true, contexts, client });
  expect(await once(holder, 'data')).toEqual([golden('request')]);
  holder.write(reply);
  return await opening;
}

test('a relaying member sends the request of version 1, and reads both replies', async () => {
  const relay = await relayWith(golden('reply'));
  expect(relay).toMatchObject({ readOnly: true, device: { sizeBytes: 2 ** 33 } });
  relay.release();
  await expect(relayWith(golden('refusal'))).rejects.toMatchObject({
    kind: 'missing',
    code: 'no-such-export',
  });
});

test('a holder reads the request of version 1, and sends its refusal', async () => {
  const handshakes: (Handshake | undefined)[] = [];
  acceptRelay({ accept: (_, __, handshake) => handshakes.push(handshake) }, duplexPair()[0], 'a');
  const [asked, sent]: [unknown[], Buffer[]] = [[], []];
  const exports: NbdExports = {
    attach: (name, options) => {
      asked.push({ name, client: options.client });
      throw new Failure('missing', 'no-such-export', 'There is no such export');
    },
    find: () => expect.unreachable(),
    list: () => expect.unreachable(),
  };
  const options: HandshakeOptions = {
    input: new HandshakeInput(handshakeBytesMax),
    send: (bytes) => sent.push(bytes),
    exports,
    client: { local: false, tls: false },
    tlsNeeded: false,
    proofNeeded: false,
    multiConnWrites: false,
    withoutTimeout: (work) => work(),
    cut: () => expect.unreachable(),
  };
  options.input.push(golden('request'));
  await handshakes[0]?.(options);
  expect(asked).toEqual([{ name: 'disk', client: { ...client, via: 'a' } }]);
  expect(sent).toEqual([golden('refusal')]);
});
