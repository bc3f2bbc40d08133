/** Ways to a directory: its addresses, tried in turn, what it shows for itself, and whom it is asked as. */
import { readdir, readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import type { Client } from 'ldapts';
import { Failure, isFailure, messageOf, systemTrust } from '#common';
import type { Options } from './options.ts';

const timeoutMs = 10_000;
const certificatesMax = 1_000;

export class Connection {
  private readonly options: Options;

  constructor(options: Options) {
    this.options = options;
  }

  /** As the account that reads the directory. `work` begins anew at the next address when one is out of reach. */
  async read<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const user = this.options.text('user');
    return this.open(async (client) => {
      if (user !== '') await client.bind(user, this.options.text('password'));
      return await work(client);
    });
  }

  /** Whether the directory lets them in. Any refusal is one, whatever its reason: only busy ones may decide otherwise later. */
  async proves(dn: string, password: string): Promise<boolean> {
    // A bind without a password is one of nobody, and succeeds (RFC 4513 §5.1.2).
    if (password === '') return false;
    const { BusyError, ResultCodeError, UnavailableError } = await import('ldapts');
    return this.open(async (client) => {
      try {
        await client.bind(dn, password);
        return true;
      } catch (error) {
        const isLater = error instanceof BusyError || error instanceof UnavailableError;
        if (error instanceof ResultCodeError && !isLater) return false;
        throw error;
      }
    });
  }

  private async open<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const { Client, ResultCodeError } = await import('ldapts');
    const tls = await this.tls();
    let failure: unknown;
    for (const url of this.options.list('url')) {
      const { hostname } = new URL(url);
      const host = hostname.replace(/^\[|\]$/g, '');
      // For a connection that becomes a secure one, too, this is whose certificate is wanted.
      const tlsOptions = { ...tls, host, ...(isIP(host) === 0 ? { servername: host } : {}) };
      const client = new Client({
        url,
        timeout: timeoutMs,
        connectTimeout: timeoutMs,
        ...(url.startsWith('ldaps:') ? { tlsOptions } : {}),
      });
      try {
        if (this.options.flag('use_tls')) await client.startTLS(tlsOptions);
        return await work(client);
      } catch (error) {
        if (error instanceof ResultCodeError) throw unreachable(error);
        if (isFailure(error)) throw error;
        failure = error;
      } finally {
        await client.unbind();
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

const unreachable = (error: unknown) =>
  new Failure(
    'unreachable',
    'directory-unreachable',
    `A directory of users cannot be asked: ${messageOf(error)}`,
    { cause: error },
  );
