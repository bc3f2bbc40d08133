/** Reads certificates and private keys in the encodings in which people save them. */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { Failure } from '../failure.ts';
import { readSmallFile } from './operator-file.ts';

/** A PEM block, or a whole DER file, which has no label. */
interface Block {
  readonly label: string | undefined;
  readonly der: Buffer;
  /** The block has the header lines of OpenSSL's older encryption. */
  readonly hasHeaders?: boolean;
}

const derSequence = 0x30;
const base64 = /^[A-Za-z0-9+/]+={0,2}$/;

const refusal = (path: string, why: string) =>
  new Failure('invalid', 'bad-certificate', `${path} ${why}`);

/** The file's certificates, in order. Other blocks, such as a key, are skipped. */
export function readCertificates(path: string): [X509Certificate, ...X509Certificate[]] {
  const blocks = blocksOf(readSmallFile(path));
  const isCertificate = ({ label = 'CERTIFICATE' }: Block) => /^(\w+ )?CERTIFICATE$/.test(label);
  const [first, ...rest] = blocks.filter(isCertificate).map(({ label, der }, at) => {
    const certificate = unlessInvalid(() => new X509Certificate(der));
    if (certificate !== undefined) return certificate;
    if (label === undefined) throw unexpected(path, 'certificate', blocks);
    throw refusal(path, `is damaged: certificate ${at + 1} cannot be decoded. Copy the file again`);
  });
  if (first === undefined) throw unexpected(path, 'certificate', blocks);
  return [first, ...rest];
}

export function readPrivateKey(path: string): KeyObject {
  const blocks = blocksOf(readSmallFile(path));
  const isKey = ({ label = 'PRIVATE KEY' }: Block) => /^(?!OPENSSH).*PRIVATE KEY$/.test(label);
  const block = blocks.find(isKey);
  if (block === undefined) throw unexpected(path, 'private key', blocks);
  if (block.hasHeaders === true || isEncryptedPkcs8(block.der))
    throw refusal(
      path,
      `is encrypted with a passphrase. Decrypt it with: openssl pkey -in ${path} -out NEW.key`,
    );
  for (const type of ['pkcs8', 'pkcs1', 'sec1'] as const) {
    const key = unlessInvalid(() => createPrivateKey({ key: block.der, format: 'der', type }));
    if (key !== undefined) return key;
  }
  if (block.label === undefined) throw unexpected(path, 'private key', blocks);
  throw refusal(path, 'is damaged: its private key cannot be decoded. Copy the file again');
}

/**
 * An encrypted PKCS #8 key begins with the object identifier of a PKCS #5 or PKCS #12 encryption
 * scheme.
 */
const isEncryptedPkcs8 = (der: Buffer): boolean =>
  /^30(?:..){1,3}30(?:..){1,2}06..2a864886f70d01(?:05|0c)/.test(der.toString('hex', 0, 24));

/** A PKCS #12 archive begins with its version, 3. */
const isPkcs12 = ({ der }: Block): boolean =>
  /^30(?:80|82....)020103/.test(der.toString('hex', 0, 8));

function unexpected(path: string, wanted: string, blocks: readonly Block[]): Failure {
  if (blocks.some(isPkcs12))
    return refusal(
      path,
      `is a PKCS #12 archive. Convert it with: openssl pkcs12 -in ${path} -nodes -out NEW.pem`,
    );
  const label = blocks[0]?.label;
  const found = label === undefined ? '' : `, but a block labeled ${label}`;
  return refusal(
    path,
    `contains no ${wanted} in PEM or DER${found}. Check that it is the right file`,
  );
}

/** OpenSSL's errors for bad input say nothing that an operator can use. */
function unlessInvalid<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof Error) return undefined;
    throw error;
  }
}

/** PEM may be indented, on one line, escaped as in JSON, in UTF-16, or in base64 once more. */
function blocksOf(bytes: Buffer, isNested = false): Block[] {
  const text = bytes.toString('latin1').replace(/\0|^\xff\xfe|^\xfe\xff|^\xef\xbb\xbf/g, '');
  const blocks = text
    .split('-----BEGIN ')
    .slice(1)
    .map((part): Block => {
      const [label = '', body = ''] = part.split('-----', 2);
      const der = Buffer.from(body.replace(/\\[rn]/g, ''), 'base64');
      return { label: label.replace(/[^\w ]/g, '').slice(0, 40), der, hasHeaders: /:/.test(body) };
    });
  if (blocks.length > 0) return blocks;
  const compact = text.replace(/\s/g, '');
  if (!isNested && base64.test(compact)) return blocksOf(Buffer.from(compact, 'base64'), true);
  return bytes[0] === derSequence ? [{ label: undefined, der: bytes }] : [];
}
