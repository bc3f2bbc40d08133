/**
 * Checks the type and size of a private key from its DER structure alone. OpenSSL computes the
 * public key while it parses, which takes seconds for a large DSA or Diffie-Hellman key, and no
 * thread can be interrupted in it.
 */
export type KeyEncoding = 'pkcs1' | 'pkcs8' | 'sec1';

interface Element {
  readonly tag: number;
  readonly content: Buffer;
}

const [integer, octetString, sequence] = [0x02, 0x04, 0x30];

const rsaBitsMax = 8_192;
/** The modulus, the private exponent, and five numbers of half their size. */
const rsaBytesMax = (4.5 * rsaBitsMax) / 8 + 256;
/** P-521 by its name. Explicit curve parameters, which TLS does not allow, are longer. */
const curveBytesMax = 256;

/** The OIDs of RSA and RSASSA-PSS (RFC 8017), EC (RFC 5480), Ed25519 and Ed448 (RFC 8410). */
const rsaIds = ['2a864886f70d010101', '2a864886f70d01010a'];
const curveIds = ['2a8648ce3d0201', '2b6570', '2b6571'];

/** The PEM label is not used, because OpenSSL tries every encoding whatever the label says. */
export function checkPrivateKey(der: Buffer): KeyEncoding {
  const [, second, ...rest] = fieldsOf(der);
  const check = (isSmall: boolean, encoding: KeyEncoding): KeyEncoding => {
    if (isSmall) return encoding;
    throw new Error(
      `its private key is too large; use RSA with at most ${rsaBitsMax} bits, or a named curve`,
    );
  };
  const isSmallRsa = (key: Buffer | undefined): boolean =>
    der.length <= rsaBytesMax &&
    key !== undefined &&
    // A leading zero keeps the modulus positive.
    fieldsOf(key).every(({ content }) => content.length <= rsaBitsMax / 8 + 1);
  if (second?.tag === integer && rest.length >= 7) return check(isSmallRsa(der), 'pkcs1');
  if (second?.tag === octetString) return check(der.length <= curveBytesMax, 'sec1');
  const [algorithm] = second?.tag === sequence ? elementsOf(second.content) : [];
  const id = algorithm?.content.toString('hex') ?? '';
  if (rsaIds.includes(id)) return check(isSmallRsa(rest[0]?.content), 'pkcs8');
  if (curveIds.includes(id)) return check(der.length <= curveBytesMax, 'pkcs8');
  throw new Error('its private key is not an RSA, ECDSA or EdDSA key');
}

function fieldsOf(der: Buffer): Element[] {
  const [outer] = elementsOf(der);
  if (outer?.tag !== sequence) throw damaged();
  return elementsOf(outer.content);
}

function elementsOf(bytes: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length;) {
    const [tag = 0, first = 0x80] = bytes.subarray(at, at + 2);
    const lengthBytes = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + lengthBytes;
    if (first === 0x80 || lengthBytes > 3 || start > bytes.length) throw damaged();
    at = start + (lengthBytes === 0 ? first : bytes.readUIntBE(start - lengthBytes, lengthBytes));
    if (at > bytes.length) throw damaged();
    elements.push({ tag, content: bytes.subarray(start, at) });
  }
  return elements;
}

const damaged = (): Error => new Error('its private key is damaged');
