/**
 * Orders and renews a certificate from an ACME CA. Its files in `secrets/`:
 *
 *   acme.pem, acme.key   the certificate and its key
 *   acme-directory       the CA that issued it
 *   acme-attempt.json    an unfinished attempt, so that a restart neither orders early nor
 *                        loses an issued certificate
 */

import { createPrivateKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import { isIP } from 'node:net';
import { type Static, Type } from 'typebox';
import {
  backoffMs,
  type Clock,
  Failure,
  ifThere,
  isFailure,
  type Logger,
  messageOf,
  type Net,
  reportFailure,
  reportSuccess,
  systemFiles,
  type WorkObservers,
} from '#common';
import { AcmeClient, parseAs, type ServeChallenge } from '#common/http/acme-client';
import { passGate } from '#common/outgoing-gate';
import { type ApiSettings, publicNamesOf } from '#core/api/settings';
import { type CertificateAndKey, requestCertificate } from '#wire';
import { type DataFolder, ensureSecret, writePrivate } from '../folder/data-folder.ts';
import { outgoingGateOf } from '../folder/restored-copy.ts';
import type { BaseAddress } from '../ports.ts';
import { findPair, writePair } from './certificates.ts';

export interface AcmeCertificateParts {
  readonly net: Net;
  readonly folder: DataFolder;
  readonly baseAddress: BaseAddress;
  readonly settings: ApiSettings;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly responseMsMax?: number;
}

const Attempt = Type.Object({
  /** An attempt with other settings does not count: the operator may have fixed the cause. */
  settings: Type.String(),
  count: Type.Integer(),
  retryAtMs: Type.Number(),
  error: Type.String(),
  /** An order whose certificate request may have reached the CA. */
  order: Type.Optional(Type.Object({ url: Type.String(), key: Type.String() })),
});
type Attempt = Static<typeof Attempt>;

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const retryAfterMsMax = 7 * 24 * hourMs;
/** 2, 4, 8 … minutes: five attempts in the first hour, which is Let's Encrypt's limit. */
const backoff = { firstMs: minuteMs, maxMs: hourMs };

const renewal = {
  name: 'certificate renewal',
  remedy: 'check that this machine and the CA can reach each other (docs/operator/tls.md)',
};

export function acmeNamesOf(settings: ApiSettings, host: string): readonly string[] {
  const given = settings.acmeNames.length > 0 ? settings.acmeNames : publicNamesOf(settings);
  const names = given.length > 0 ? given : [host];
  const address = names.find((name) => isIP(name) !== 0);
  if (address !== undefined)
    throw new Failure(
      'invalid',
      'acme-no-name',
      `ACME needs a DNS name, and ${address} is an IP address. Set api.publicHost or api.acmeNames`,
    );
  return names;
}

export class AcmeCertificate {
  /** Why the last order failed, and when the next order is due. */
  problem: string | undefined;
  private readonly parts: AcmeCertificateParts;
  private readonly names: readonly string[];
  private readonly attemptPath: string;
  private readonly closing = new AbortController();
  private finding: Promise<CertificateAndKey> | undefined;
  /** The time of renewal, from the CA's renewal information. */
  private renewAtMs: number | undefined;
  private windowCheckAtMs = 0;
  /** A wrong clock, here or at the CA, must not cause an order every minute. */
  private keepUntilMs = 0;

  constructor(parts: AcmeCertificateParts) {
    this.parts = parts;
    const { settings, baseAddress, folder } = parts;
    this.names = acmeNamesOf(settings, baseAddress.host);
    this.attemptPath = folder.path('secrets', 'acme-attempt.json');
  }

  /**
   * The stored certificate, even if it has expired; but not a certificate whose key a crash has
   * replaced.
   */
  stored(): CertificateAndKey | undefined {
    const pair = this.read();
    const fits =
      pair && new X509Certificate(pair.certificate).checkPrivateKey(createPrivateKey(pair.key));
    return fits ? pair : undefined;
  }

  /**
   * Orders a certificate if an order is due. Fails, and sets `problem`, if no valid certificate
   * exists.
   */
  find(): Promise<CertificateAndKey> {
    this.finding ??= this.ensure().finally(() => {
      this.finding = undefined;
    });
    return this.finding;
  }

  async close(): Promise<void> {
    this.closing.abort();
    await Promise.allSettled([this.finding]);
  }

  private async ensure(): Promise<CertificateAndKey> {
    const { log, observers } = this.parts;
    let valid: CertificateAndKey | undefined;
    try {
      const stored = this.read();
      if (stored !== undefined && this.isWaiting(this.keepUntilMs, hourMs)) return stored;
      valid = stored && this.isValid(stored) ? stored : undefined;
      const renewed = valid && this.isFromThisCa() ? valid : undefined;
      const attempt = this.lastAttempt();
      const isCurrent =
        renewed !== undefined && attempt.count === 0 && !(await this.isDue(renewed));
      const pair = isCurrent ? renewed : await this.tryOrder(attempt, renewed);
      this.problem = undefined;
      reportSuccess(observers, renewal);
      return pair;
    } catch (error) {
      if (this.problem !== messageOf(error))
        log.warn({ err: error }, `cannot obtain a TLS certificate: ${messageOf(error)}`);
      this.problem = messageOf(error);
      reportFailure(observers, renewal, error);
      if (valid === undefined) throw error;
      return valid;
    }
  }

  private async tryOrder(
    last: Attempt,
    renewed: CertificateAndKey | undefined,
  ): Promise<CertificateAndKey> {
    const { folder, settings, log } = this.parts;
    passGate(outgoingGateOf(folder), 'order certificates');
    if (this.isWaiting(last.retryAtMs, retryAfterMsMax))
      throw new Failure('busy', 'acme-busy', describe(last));
    const count = last.count + 1;
    const attempt = {
      ...last,
      count,
      retryAtMs: this.nowMs + backoffMs(count, backoff),
      error: 'A restart interrupted the order',
    };
    this.save(attempt);
    try {
      const pair = await this.withClient((client) => this.order(client, attempt, renewed));
      const { validTo } = new X509Certificate(pair.certificate);
      writePair(folder, 'acme', pair);
      writePrivate(
        systemFiles,
        folder.path('secrets', 'acme-directory'),
        `${settings.acmeDirectory}\n`,
      );
      fs.rmSync(this.attemptPath, { force: true });
      this.renewAtMs = undefined;
      this.windowCheckAtMs = 0;
      this.keepUntilMs = this.nowMs + hourMs;
      log.info({ names: this.names, validTo }, 'obtained a TLS certificate by ACME');
      return pair;
    } catch (cause) {
      const delayMs = Math.max(backoffMs(count, backoff), retryAfterOf(cause) ?? 0);
      const failed = {
        ...attempt,
        retryAtMs: this.nowMs + Math.min(delayMs, retryAfterMsMax),
        error: messageOf(cause),
      };
      this.save(failed);
      throw isFailure(cause)
        ? new Failure(cause.kind, cause.code, describe(failed), { cause })
        : cause;
    }
  }

  private async order(
    client: AcmeClient,
    attempt: Attempt,
    renewed: CertificateAndKey | undefined,
  ): Promise<CertificateAndKey> {
    const { baseAddress, settings, log } = this.parts;
    if (attempt.order !== undefined) {
      try {
        return { certificate: await client.download(attempt.order.url), key: attempt.order.key };
      } catch (error) {
        if (!isFailure(error, 'denied')) throw error;
        log.info({ err: error }, 'the unfinished ACME order has no certificate; ordering again');
      }
    }
    const replaces = renewed && (await certificateId(renewed.certificate));
    const order = await client.authorize(
      this.names,
      serveAt(this.parts.net, baseAddress.host, settings.acmePort),
      replaces,
    );
    const { csr, key } = await requestCertificate(this.names);
    attempt.order = { url: order.url, key };
    this.save(attempt);
    await client.finalize(order, csr);
    return { certificate: await client.download(order.url), key };
  }

  /**
   * A renewal is due within the CA's suggested window, which moves into the past on revocation;
   * without a window, when a third of the lifetime is left.
   */
  private async isDue({ certificate }: CertificateAndKey): Promise<boolean> {
    const { validFromDate, validToDate, raw } = new X509Certificate(certificate);
    // The end of the signature is random, and picks the same moment at every start.
    if (!this.isWaiting(this.windowCheckAtMs, 24 * hourMs))
      await this.fetchWindow(certificate, raw.readUInt16BE(raw.length - 2) / 2 ** 16);
    const endMs = validToDate.getTime();
    return this.nowMs >= (this.renewAtMs ?? endMs - (endMs - validFromDate.getTime()) / 3);
  }

  private async fetchWindow(certificate: string, fraction: number): Promise<void> {
    let delayMs: number | undefined;
    try {
      const id = await certificateId(certificate);
      const window =
        id === undefined ? undefined : await this.withClient((client) => client.renewalWindow(id));
      this.renewAtMs = window && window.startMs + fraction * (window.endMs - window.startMs);
      delayMs = window?.retryAfterMs;
    } catch (error) {
      this.parts.log.warn(
        { err: error },
        'cannot read ACME renewal information; the renewal date is unchanged',
      );
      delayMs = Math.max(retryAfterOf(error) ?? 0, hourMs);
    }
    this.windowCheckAtMs = this.nowMs + Math.min(delayMs ?? 6 * hourMs, 24 * hourMs);
  }

  private async withClient<T>(work: (client: AcmeClient) => Promise<T>): Promise<T> {
    const { folder, settings, clock, responseMsMax = 30_000 } = this.parts;
    const { acmeDirectory, acmeContact, acmeTrustFile } = settings;
    const client = new AcmeClient({
      directory: acmeDirectory,
      contact: acmeContact,
      trusted: acmeTrustFile === '' ? undefined : fs.readFileSync(acmeTrustFile, 'utf8'),
      accountKey: createPrivateKey(ensureSecret(folder, 'acme-account.key', newAccountKey)),
      responseMsMax,
      clock,
      signal: this.closing.signal,
    });
    try {
      return await work(client);
    } finally {
      await client.close();
    }
  }

  private read(): CertificateAndKey | undefined {
    const pair = findPair(this.parts.folder, 'acme');
    if (pair === undefined) return undefined;
    try {
      new X509Certificate(pair.certificate);
      createPrivateKey(pair.key);
      return pair;
    } catch (error) {
      this.parts.log.warn(
        { err: error },
        'secrets/acme.pem or acme.key is damaged; the next ACME order replaces it',
      );
      return undefined;
    }
  }

  private lastAttempt(): Attempt {
    const { acmeDirectory, acmeContact, acmePort, acmeTrustFile } = this.parts.settings;
    const settings = [
      acmeDirectory,
      acmeContact,
      acmePort,
      acmeTrustFile,
      this.parts.baseAddress.host,
      ...this.names,
    ].join(' ');
    const stored = parseAs(Attempt, ifThere(() => fs.readFileSync(this.attemptPath, 'utf8')) ?? '');
    return stored?.settings === settings ? stored : { settings, count: 0, retryAtMs: 0, error: '' };
  }

  private save(attempt: Attempt): void {
    fs.mkdirSync(this.parts.folder.path('secrets'), { recursive: true, mode: 0o700 });
    writePrivate(systemFiles, this.attemptPath, JSON.stringify(attempt));
  }

  /** Earlier releases did not record the CA, so their certificate counts as this CA's. */
  private isFromThisCa(): boolean {
    const { acmeDirectory } = this.parts.settings;
    return ensureSecret(this.parts.folder, 'acme-directory', () => acmeDirectory) === acmeDirectory;
  }

  private isValid({ certificate }: CertificateAndKey): boolean {
    const parsed = new X509Certificate(certificate);
    return (
      parsed.validToDate.getTime() >= this.nowMs &&
      this.names.every((name) => parsed.checkHost(name) !== undefined)
    );
  }

  /** A time further ahead than `waitMsMax` was set by a wrong clock. */
  private isWaiting(untilMs: number, waitMsMax: number): boolean {
    const waitMs = untilMs - this.nowMs;
    return waitMs > 0 && waitMs <= waitMsMax;
  }

  private get nowMs(): number {
    return this.parts.clock.nowUs() / 1000;
  }
}

const describe = ({ error, retryAtMs }: Attempt): string =>
  `${error}. Next attempt at ${new Date(retryAtMs).toISOString()}`;

const retryAfterOf = (error: unknown): number | undefined =>
  isFailure(error) && typeof error.facts.retryAfterMs === 'number'
    ? error.facts.retryAfterMs
    : undefined;

function newAccountKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString().trim();
}

/** RFC 9773 §4.1: the issuer's key identifier and the serial number as a DER integer. */
async function certificateId(pem: string): Promise<string | undefined> {
  await import('reflect-metadata');
  const x509 = await import('@peculiar/x509');
  const { raw, serialNumber } = new X509Certificate(pem);
  const keyId = new x509.X509Certificate(raw.toString('base64')).getExtension(
    x509.AuthorityKeyIdentifierExtension,
  )?.keyId;
  if (keyId === undefined) return undefined;
  const serial = /^[89a-f]/i.test(serialNumber) ? `00${serialNumber}` : serialNumber;
  return [keyId, serial].map((hex) => Buffer.from(hex, 'hex').toString('base64url')).join('.');
}

/** Listens only while the CA validates. */
const serveAt =
  (net: Net, host: string, port: number): ServeChallenge =>
  async (token, content, work) => {
    const server = createServer((request, response) => {
      const isChallenge = request.url === `/.well-known/acme-challenge/${token}`;
      response.writeHead(isChallenge ? 200 : 404, { 'content-type': 'text/plain' });
      response.end(isChallenge ? content : 'Not found\n');
    });
    await net.listen(server, { host, port });
    try {
      await work();
    } finally {
      server.close();
      server.closeAllConnections();
    }
  };
