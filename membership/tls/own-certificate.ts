/**
 * A certificate that the operator provides and renews. In a cluster only one member needs the
 * certificate's files: `pileus tls on` makes a copy that the members share, and the members without
 * the files use that copy.
 */
import { hash, X509Certificate } from 'node:crypto';
import { Failure, isFailure } from '#common';
import { readCertificates, readPrivateKey } from '#common/documents/pem-file';
import type { ApiSettings } from '#core/api/settings';
import type { CertificateAndKey } from '#wire';
import { type DataFolder, writePrivate } from '../folder/data-folder.ts';

type Files = Pick<ApiSettings, 'certificateFile' | 'keyFile'>;

/** The copy is named after its source, so that settings that are put back find their own copy. */
export const sharedCopyPath = (folder: DataFolder, { certificateFile }: Files): string =>
  folder.path('secrets', `certificate-${hash('sha256', certificateFile).slice(0, 16)}.pem`);

export function loadOwnCertificate(folder: DataFolder, files: Files): CertificateAndKey {
  const copy = sharedCopyPath(folder, files);
  return !folder.files.existsSync(files.certificateFile) && folder.files.existsSync(copy)
    ? ownCertificate(copy, copy)
    : ownCertificate(files.certificateFile, files.keyFile);
}

/**
 * Only a later expiry replaces the copy, or members with different files would keep replacing each
 * other's copy.
 */
export function shareRenewal(
  folder: DataFolder,
  files: Files,
  pair: CertificateAndKey,
): CertificateAndKey {
  const copy = sharedCopyPath(folder, files);
  if (!folder.files.existsSync(copy)) return pair;
  if (new X509Certificate(pair.certificate).validToDate > readCertificates(copy)[0].validToDate)
    writePrivate(folder.files, copy, pair.certificate + pair.key);
  return pair;
}

export function ownCertificate(certificateFile: string, keyFile: string): CertificateAndKey {
  const refuse = (why: string) =>
    new Failure('invalid', 'bad-certificate', `Cannot load the TLS certificate: ${why}`);
  const read = <T>(setting: string, path: string, reader: (path: string) => T): T => {
    if (path === '') throw refuse(`${setting} is not set. Set it to the file's path`);
    try {
      return reader(path);
    } catch (error) {
      throw isFailure(error) ? refuse(`${setting} ${error.sentence}`) : error;
    }
  };
  const chain = read('api.certificateFile', certificateFile, readCertificates);
  const key = read('api.keyFile', keyFile, readPrivateKey);
  // Some CAs deliver the chain with the root first.
  const leaf = chain.find((certificate) => certificate.checkPrivateKey(key));
  if (leaf === undefined)
    throw refuse(
      `the private key in ${keyFile} does not match the certificate in ${certificateFile}. Set api.certificateFile and api.keyFile to a matching pair`,
    );
  return {
    certificate: [leaf, ...chain.filter((one) => one !== leaf)].join(''),
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
}
