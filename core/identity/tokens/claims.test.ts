import { generateKeyPairSync, sign, verify } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { encodeToken, publicKeyOf, type TokenClaims, verifyToken } from './claims.ts';

interface Golden {
  readonly kid: string;
  readonly publicKey: Record<string, unknown>;
  readonly tokens: Readonly<Record<string, { claims: TokenClaims; token: string }>>;
}
const goldenOf = (version: number | string): Golden =>
  JSON.parse(readFileSync(new URL(`../golden/token-v${version}.json`, import.meta.url), 'utf8'));
const golden = goldenOf(1);
const key = publicKeyOf(golden.publicKey);
const claims: TokenClaims = {
  userId: 'u1',
  scope: { kind: 'project', projectId: 'p1' },
  methods: ['password'],
  auditIds: ['a1', 'a1'],
  issuedAtUs: 1_700_000_000_123_456,
  expiresAtUs: 1_700_003_600_000_000,
};
const part = (value: unknown) => Buffer.from(JSON.stringify(value)).toString('base64url');

const accepted = (token: string, publicKey = key) => verifyToken(token, async () => publicKey);

describe('tokens', () => {
  it('of version 1 are still read correctly', async () => {
    for (const { claims: expected, token } of Object.values(golden.tokens))
      expect(await accepted(token)).toEqual(expected);
    expect(Object.keys(golden.tokens)).toHaveLength(5);
  });

  it("keep their credential's version, and verify with a region's key", async () => {
    const { tokens, publicKey } = goldenOf('1-bound');
    const found = await accepted(tokens.signature?.token ?? '', publicKeyOf(publicKey));
    expect(found).toEqual({ ...tokens.signature?.claims, cutoffUs: 1_690_000_000_000_000 });
  });

  it('of version 2 are read correctly, and not mistaken for version 1', async () => {
    const second = goldenOf(2);
    for (const { claims: expected, token } of Object.values(second.tokens)) {
      expect(await accepted(token, publicKeyOf(second.publicKey))).toEqual(expected);
      const payload = JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString());
      expect(payload.iss).toBe('pileus2');
    }
    expect(Object.keys(second.tokens)).toHaveLength(3);
  });

  it('are written so that earlier releases can verify them', async () => {
    const pair = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const options = { key: pair.publicKey, dsaEncoding: 'ieee-p1363' as const };
    for (const stored of Object.values(golden.tokens)) {
      const token = await encodeToken(stored.claims, golden.kid, pair.privateKey);
      const [signed, signature] = [token.slice(0, -87), token.slice(-86)];
      expect(signed).toBe(stored.token.slice(0, -87));
      expect(
        verify('sha256', Buffer.from(signed), options, Buffer.from(signature, 'base64url')),
      ).toBe(true);
    }
  });

  it('keep their claims through encoding and verification', async () => {
    const pair = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const token = await encodeToken(claims, 'k', pair.privateKey);
    expect(await accepted(token, pair.publicKey)).toEqual(claims);
    expect(await accepted(token)).toBeUndefined();
  });

  it('are refused when any character is changed', async () => {
    const { token = '' } = golden.tokens.system ?? {};
    for (let at = 0; at < token.length; at++) {
      for (const other of ['A', 'B', '.', '=']) {
        if (token[at] === other) continue;
        const forged = token.slice(0, at) + other + token.slice(at + 1);
        expect(await accepted(forged), `character ${at}`).toBeUndefined();
      }
    }
  });

  it('are rejected with another algorithm, whatever the key', async () => {
    const pair = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const payload = part({ iss: 'pileus', sub: 'u', iat: 1, exp: 2, openstack_audit_ids: ['a'] });
    const make = (header: object) => {
      const signed = `${part(header)}.${payload}`;
      const signature = sign('sha256', Buffer.from(signed), {
        key: pair.privateKey,
        dsaEncoding: 'ieee-p1363',
      });
      return `${signed}.${signature.toString('base64url')}`;
    };
    expect(await accepted(make({ alg: 'ES256', kid: 'k' }), pair.publicKey)).toBeDefined();
    for (const header of [
      { alg: 'none', kid: 'k' },
      { alg: 'HS256', kid: 'k' },
      { alg: 'ES256' },
      { alg: 'ES256', kid: 1 },
      { alg: 'ES256', kid: 'k', crit: ['exp'] },
    ])
      expect(await accepted(make(header), pair.publicKey)).toBeUndefined();
  });

  it('are rejected when malformed', async () => {
    for (const text of [
      '',
      '.',
      '..',
      'a.b.c',
      'a.b.c.d',
      'x'.repeat(5000),
      'gAAAAABf',
      '\u0000..',
    ])
      expect(await accepted(text)).toBeUndefined();
    const signature = Buffer.alloc(64).toString('base64url');
    expect(await accepted(`${part([])}.${part({})}.${signature}`)).toBeUndefined();
    expect(await accepted(`${part('x')}.${part({})}.${signature}`)).toBeUndefined();
  });

  it('with two scopes are rejected', async () => {
    const pair = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const signed = `${part({ alg: 'ES256', kid: 'k' })}.${part({
      iss: 'pileus',
      sub: 'u',
      iat: 1,
      exp: 2,
      openstack_audit_ids: ['a'],
      openstack_project_id: 'p',
      openstack_system: 'all',
    })}`;
    const options = { key: pair.privateKey, dsaEncoding: 'ieee-p1363' as const };
    const signature = sign('sha256', Buffer.from(signed), options).toString('base64url');
    expect(await accepted(`${signed}.${signature}`, pair.publicKey)).toBeUndefined();
  });
});
