/** Connections to an LDAP directory: failover between its servers, TLS, and the bind account. */
import { readdir, readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import type { Client } from 'ldapts';
import { LRUCache } from 'lru-cache';
import { Failure, isFailure, messageOf, systemClock, systemTrust, unlessLate } from '#common';
import type { Options } from './options.ts';

const timeoutMs = 10_000;
const certificatesMax = 1_000;
/** RFC 4511's `busy` and `unavailable`. */
const transientResults = [51, 52];

/** Recently failed servers are tried last, so that lookups do not wait for their timeout. */
const failedUrls = new LRUCache<string, true>({ max: 1_000, ttl: 60_000 });

export class Connection {
  private readonly options: Options;

  constructor(options: Options) {
    this.options = options;
  }

  /** Binds as the service account. Repeats `work` on the next server if one is down or busy. */
  async read<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const user = this.options.text('user');
    return this.open(async (client) => {
      if (user !== '') await client.bind(user, this.options.text('password'));
      return await work(client);
    });
  }

  /** Binds as the user. Every LDAP error except a transient one counts as a wrong password. */
  async proves(dn: string, password: string): Promise<boolean> {
    // A bind with an empty password is anonymous, and succeeds (RFC 4513 §5.1.2).
    if (password === '') return false;
    const { ResultCodeError } = await import('ldapts');
    return this.open(async (client) => {
      try {
        await client.bind(dn, password);
        return true;
      } catch (error) {
        if (error instanceof ResultCodeError && !transientResults.includes(error.code))
          return false;
        throw error;
      }
    });
  }

  private async open<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const { Client, ResultCodeError } = await import('ldapts');
    const tls = await this.tls();
    let failure: unknown;
    const rank = (url: string) => Number(failedUrls.has(url));
    for (const url of this.options.list('url').toSorted((a, b) => rank(a) - rank(b))) {
      const { hostname } = new URL(url);
      const host = hostname.replace(/^\[|\]$/g, '');
      // StartTLS also needs the host name, to verify the certificate.
      const tlsOptions = { ...tls, host, ...(isIP(host) === 0 ? { servername: host } : {}) };
      const client = new Client({
        url,
        timeout: timeoutMs,
        connectTimeout: timeoutMs,
        ...(url.startsWith('ldaps:') ? { tlsOptions } : {}),
      });
      try {
        if (this.options.flag('use_tls')) await handshakeInTime(client.startTLS(tlsOptions));
        const result = await work(client);
        failedUrls.delete(url);
        return result;
      } catch (error) {
        if (error instanceof ResultCodeError && !transientResults.includes(error.code))
          throw unreachable(error);
        if (isFailure(error)) throw error;
        failure = error;
        failedUrls.set(url, true);
      } finally {
        // Unbind has no response and closes the socket; a dead server must not affect the result.
        client.unbind().catch(() => undefined);
      }
    }
    throw unreachable(failure);
  }

  private async tls(): Promise<{ rejectUnauthorized: boolean; ca?: string[] }> {
    const rejectUnauthorized = !/^(never|allow)$/i.test(this.options.text('tls_req_cert'));
    const file = this.options.text('tls_cacertfile');
    const folder = this.options.text('tls_cacertdir');
    if (file === '' && folder === '') return { rejectUnauthorized, ...systemTrust() };
    try {
      const there = file === '' ? await readdir(folder, { withFileTypes: true }) : [];
      const names = there.filter((entry) => !entry.isDirectory()).slice(0, certificatesMax);
      const paths = file === '' ? names.map(({ name }) => join(folder, name)) : [file];
      const texts = await Promise.all(paths.map((path) => readFile(path, 'utf8')));
      return { rejectUnauthorized, ca: texts.filter((text) => text.includes('-BEGIN CERT')) };
    } catch (error) {
      throw unreachable(error);
    }
  }
}

/** ldapts has no timeout for the handshake after StartTLS. */
async function handshakeInTime(handshake: Promise<void>): Promise<void> {
  const completed = handshake.then(() => true);
  if (!(await unlessLate(systemClock, timeoutMs, completed))) throw new Error('StartTLS timed out');
}

const unreachable = (error: unknown) =>
  new Failure(
    'unreachable',
    'directory-unreachable',
    `The LDAP query failed: ${messageOf(error)}. Check the LDAP server and the domain's ldap options`,
    { cause: error },
  );
