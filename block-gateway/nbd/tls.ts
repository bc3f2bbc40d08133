/** TLS for NBD: certificates (x509), pre-shared keys, or both at once. */
import { createSecureContext, type SecureContext } from 'node:tls';

/** All in PEM format. */
export interface NbdCertificates {
  readonly certificate: string;
  readonly key: string;
  readonly authority: string;
}

export interface NbdTlsOptions {
  /** May be renewed in place. */
  readonly certificates?: NbdCertificates;
  /** An identity's key. Revocation is checked later, when the client selects an export. */
  readonly pskOf?: (identity: string) => Buffer | undefined;
}

export interface NbdTls extends Pick<NbdTlsOptions, 'pskOf'> {
  readonly context: SecureContext;
  readonly certified: boolean;
}

const certificateCiphers = [
  'ECDHE-ECDSA-AES256-GCM-SHA384',
  'ECDHE-ECDSA-AES128-GCM-SHA256',
  'ECDHE-RSA-AES256-GCM-SHA384',
  'ECDHE-RSA-AES128-GCM-SHA256',
];
const pskCiphers = [
  'ECDHE-PSK-CHACHA20-POLY1305',
  'DHE-PSK-AES256-GCM-SHA384',
  'DHE-PSK-AES128-GCM-SHA256',
  'PSK-AES256-GCM-SHA384',
  'PSK-AES128-GCM-SHA256',
];
export const pskHint = 'pileus';

export function createNbdTls(options: NbdTlsOptions): NbdTls {
  const { certificates, pskOf } = options;
  const ciphers = [
    ...(pskOf === undefined ? ['TLS_AES_256_GCM_SHA384', 'TLS_AES_128_GCM_SHA256'] : []),
    ...(certificates === undefined ? [] : certificateCiphers),
    ...(pskOf === undefined ? [] : pskCiphers),
  ].join(':');
  const pem = () =>
    certificates === undefined
      ? {}
      : { cert: certificates.certificate, key: certificates.key, ca: certificates.authority };
  const create = () =>
    createSecureContext({
      ...pem(),
      ciphers,
      minVersion: 'TLSv1.2',
      // With TLS 1.3, OpenSSL sends a certificate to GnuTLS clients that have only a key.
      ...(pskOf === undefined ? {} : { maxVersion: 'TLSv1.2' }),
      dhparam: 'auto',
    });
  const inUse = () => `${certificates?.certificate}${certificates?.authority}`;
  let cached: { context: SecureContext; of: string } | undefined;
  return {
    get context() {
      if (cached?.of !== inUse()) cached = { context: create(), of: inUse() };
      return cached.context;
    },
    certified: certificates !== undefined,
    ...(pskOf === undefined ? {} : { pskOf }),
  };
}
