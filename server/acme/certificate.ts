/** The certificate of a public name, kept from an ACME authority: ordered when there is none, and again when a third of its time is left. */
import {
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  X509Certificate,
} from 'node:crypto';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import type { ApiSettings } from '#cloud/api';
import {
  type Clock,
  Failure,
  type Logger,
  listenFailure,
  messageOf,
  reportFailure,
  reportSuccess,
} from '#common';
import { type DataFolder, ensureSecret } from '#membership/data-folder';
import { type CertificateAndKey, requestCertificate } from '#wire';
import { findPair, writePair } from '../certificate-files.ts';
import type { Place } from '../start-check.ts';
import { AcmeClient, type Showing } from './client.ts';

export interface AcmeCertificateParts {
  readonly folder: DataFolder;
  readonly place: Place;
  readonly settings: ApiSettings;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Authorities refuse whoever asks again and again. */
const tryAgainMs = 3_600_000;
const kept = 'acme';

export class AcmeCertificate {
  private readonly parts: AcmeCertificateParts;
  private readonly names: readonly string[];
  private notBeforeMs = 0;

  constructor(parts: AcmeCertificateParts) {
    this.parts = parts;
    const { acmeNames } = parts.settings;
    this.names = acmeNames === '' ? [parts.place.host] : acmeNames.split(/, ?/);
    const nameless = this.names.find((name) => !/[a-z]/.test(name) || name.includes(':'));
    if (nameless !== undefined)
      throw new Failure(
        'invalid',
        'acme-no-name',
        `api.acmeDirectory: ${nameless} is no name that a certificate could be for; start with --host NAME, or set api.acmeNames`,
      );
  }

  /** As long as there is one that clients take, a refusal is no reason to stop. */
  async find(): Promise<CertificateAndKey> {
    const { folder, clock, log } = this.parts;
    const found = findPair(folder, kept);
    const isGood = found !== undefined && this.serves(found);
    if (isGood && (this.isFresh(found) || clock.monotonicMs() < this.notBeforeMs)) return found;
    try {
      const made = await this.order();
      writePair(folder, kept, made);
      reportSuccess(log, renewal);
      return made;
    } catch (error) {
      if (!isGood) throw error;
      reportFailure(log, renewal, error);
      this.notBeforeMs = clock.monotonicMs() + tryAgainMs;
      log.warn({ err: error }, `the certificate is not renewed yet: ${messageOf(error)}`);
      return found;
    }
  }

  private async order(): Promise<CertificateAndKey> {
    const { settings, clock, log, place } = this.parts;
    const { acmeDirectory, acmeContact, acmeTrustFile, acmePort } = settings;
    const client = new AcmeClient({
      directory: acmeDirectory,
      contact: acmeContact,
      clock,
      ...(acmeTrustFile === '' ? {} : { trusted: fs.readFileSync(acmeTrustFile, 'utf8') }),
      accountKey: this.accountKey(),
    });
    try {
      const { csr, key } = await requestCertificate(this.names);
      const certificate = await client.order(this.names, csr, showAt(place.host, acmePort));
      log.info({ names: this.names }, 'a certificate was given');
      return { certificate, key };
    } finally {
      await client.close();
    }
  }

  private accountKey(): KeyObject {
    const make = () => {
      const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
      return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString().trim();
    };
    return createPrivateKey(ensureSecret(this.parts.folder, 'acme-account.key', make));
  }

  private serves({ certificate }: CertificateAndKey): boolean {
    const found = new X509Certificate(certificate);
    const isOver = found.validToDate.getTime() < this.nowMs;
    return !isOver && this.names.every((name) => found.checkHost(name) !== undefined);
  }

  private isFresh({ certificate }: CertificateAndKey): boolean {
    const { validFromDate, validToDate } = new X509Certificate(certificate);
    const [fromMs, toMs] = [validFromDate.getTime(), validToDate.getTime()];
    return toMs - this.nowMs > (toMs - fromMs) / 3;
  }

  private get nowMs(): number {
    return this.parts.clock.nowUs() / 1000;
  }
}

/** Listens for as long as the authority looks, and shows nothing else. */
const showAt =
  (host: string, port: number): Showing =>
  async (token, content, work) => {
    const server = createServer((request, response) => {
      const isAsked = request.url === `/.well-known/acme-challenge/${token}`;
      response.writeHead(isAsked ? 200 : 404, { 'content-type': 'text/plain' });
      response.end(isAsked ? content : 'Not found\n');
    });
    await new Promise<void>((resolve, reject) => {
      server.once('error', (error) => reject(listenFailure(error, { host, port })));
      server.listen({ host, port }, resolve);
    });
    try {
      await work();
    } finally {
      server.close();
      server.closeAllConnections();
    }
  };

const renewal = {
  name: 'certificate renewal',
  remedy: 'check that the CA can reach this machine under its DNS names',
};
