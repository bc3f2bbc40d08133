import { canonicalIp, parseCidr, parseIp, renderCidr, renderIp } from '../addresses/ip.ts';
import { canonicalMac } from '../addresses/mac.ts';
import { formatValue, InvalidValue, type Reader } from './attributes.ts';

const uuidPattern = /^[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}$/i;

export const text =
  (lengthMax: number): Reader =>
  (value) => {
    if (typeof value !== 'string')
      throw new InvalidValue(`'${formatValue(value)}' is not a valid string`);
    if (value.includes('\0')) throw new InvalidValue('NUL characters are not allowed');
    if (value.length > lengthMax)
      throw new InvalidValue(`'${value.slice(0, 64)}' exceeds maximum length of ${lengthMax}`);
    return value;
  };

export const name = text(255);

export const notEmpty =
  (lengthMax: number): Reader =>
  (value) => {
    const read = text(lengthMax)(value);
    if (String(read).trim() === '')
      throw new InvalidValue(`'${formatValue(value)}' Blank strings are not permitted`);
    return read;
  };

export const isUuid = (text: string) => uuidPattern.test(text);

export const uuid: Reader = (value) => {
  if (typeof value !== 'string' || !isUuid(value))
    throw new InvalidValue(`'${formatValue(value)}' is not a valid UUID`);
  return value;
};

export const orNull =
  (reader: Reader): Reader =>
  (value) =>
    value === null ? null : reader(value);

export const flag: Reader = (value) => {
  if (typeof value === 'boolean') return value;
  if (value === 0 || value === 1) return value === 1;
  const word = typeof value === 'string' ? value.trim().toLowerCase() : '';
  if (/^(1|t|true|on|y|yes)$/.test(word)) return true;
  if (/^(0|f|false|off|n|no)$/.test(word)) return false;
  throw new InvalidValue(`'${formatValue(value)}' cannot be converted to boolean`);
};

export const integerIn =
  (min: number, max: number): Reader =>
  (value) => {
    const number = typeof value === 'string' && /^-?\d{1,12}$/.test(value) ? Number(value) : value;
    if (typeof number !== 'number' || !Number.isSafeInteger(number))
      throw new InvalidValue(`'${formatValue(value)}' is not an integer`);
    if (number < min)
      throw new InvalidValue(`'${number}' is too small - must be at least '${min}'`);
    if (number > max)
      throw new InvalidValue(`'${number}' is too large - must be no larger than '${max}'`);
    return number;
  };

export const oneOf =
  (
    choices: readonly (string | number)[],
    convert: (value: unknown) => unknown = (value) => value,
  ): Reader =>
  (value) => {
    const converted = convert(value);
    if (choices.includes(converted as string)) return converted;
    const listed = choices.map((choice) => (typeof choice === 'string' ? `'${choice}'` : choice));
    throw new InvalidValue(`'${formatValue(value)}' is not in [${listed.join(', ')}]`);
  };

export const toNumber = (value: unknown): unknown =>
  typeof value === 'string' && /^\d{1,9}$/.test(value) ? Number(value) : value;

export const ip: Reader = (value) => {
  const canonical = typeof value === 'string' ? canonicalIp(value) : undefined;
  if (canonical === undefined)
    throw new InvalidValue(`'${formatValue(value)}' is not a valid IP address`);
  return canonical;
};

export const mac: Reader = (value) => {
  const canonical = typeof value === 'string' ? canonicalMac(value) : undefined;
  if (canonical === undefined || (parseInt(canonical.slice(0, 2), 16) & 1) === 1)
    throw new InvalidValue(`'${formatValue(value)}' is not a valid MAC address`);
  return canonical;
};

export const cidr: Reader = (value) => {
  const parsed = typeof value === 'string' ? parseCidr(value) : undefined;
  if (parsed === undefined || !String(value).includes('/'))
    throw new InvalidValue(`'${formatValue(value)}' is not a valid IP subnet`);
  return renderCidr(parsed);
};

/** An address, or a prefix that keeps its host bits, as in allowed address pairs. */
export const ipOrCidr: Reader = (value) => {
  if (typeof value === 'string') {
    const [address = '', length] = value.split('/');
    const parsed = parseIp(address);
    if (parsed !== undefined && parseCidr(value) !== undefined)
      return length === undefined
        ? renderIp(parsed.version, parsed.value)
        : `${renderIp(parsed.version, parsed.value)}/${length}`;
  }
  throw new InvalidValue(`'${formatValue(value)}' is not a valid IP address or IP subnet`);
};

const manyOf =
  (reader: Reader, countMax: number) =>
  (value: unknown): unknown[] => {
    if (value === null) return [];
    if (!Array.isArray(value)) throw new InvalidValue(`'${formatValue(value)}' is not a list`);
    if (value.length > countMax) throw new InvalidValue(`more than ${countMax} values`);
    return value.map((one) => reader(one));
  };

export const listOf =
  (reader: Reader, countMax: number): Reader =>
  (value) => {
    const read = manyOf(reader, countMax)(value);
    const seen = new Set(read.map((one) => JSON.stringify(one)));
    if (seen.size < read.length)
      throw new InvalidValue(`Duplicate items in the list: '${formatValue(value)}'`);
    return read;
  };

export interface RecordField {
  readonly read: Reader;
  readonly required?: boolean;
  readonly default?: unknown;
}

export const record =
  (members: Readonly<Record<string, RecordField>>): Reader =>
  (value) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      throw new InvalidValue(`'${formatValue(value)}' is not a dictionary`);
    const stray = Object.keys(value).filter((key) => !Object.hasOwn(members, key));
    if (stray.length > 0)
      throw new InvalidValue(`Invalid input. Unexpected keys: ${stray.join(', ').slice(0, 120)}`);
    const read: Record<string, unknown> = {};
    for (const [key, member] of Object.entries(members)) {
      const input: unknown = Reflect.get(value, key);
      if (input !== undefined) read[key] = member.read(input);
      else if (member.required === true)
        throw new InvalidValue(`Expected keys not found: '${key}'`);
      else if (member.default !== undefined) read[key] = member.default;
    }
    return read;
  };

const fixedIp = record({ subnet_id: { read: uuid }, ip_address: { read: ip } });

/** A subnet may be repeated to request another address; an address must be unique. */
export const fixedIps =
  (countMax: number): Reader =>
  (value) => {
    const read = manyOf(fixedIp, countMax)(value);
    const addresses = read.flatMap((one) => Reflect.get(Object(one), 'ip_address') ?? []);
    const twice = addresses.find((address, at) => addresses.indexOf(address) !== at);
    if (twice !== undefined) throw new InvalidValue(`Duplicate IP address '${twice}'`);
    return read;
  };

export const anyRecord: Reader = (value) => {
  if (value === null) return {};
  if (typeof value !== 'object' || Array.isArray(value) || JSON.stringify(value).length > 4_095)
    throw new InvalidValue(`'${formatValue(value)}' is not a dictionary of at most 4095 bytes`);
  return value;
};

export const dnsName: Reader = (value) => {
  if (value === '') return '';
  const label = /^(?!-)[a-zA-Z0-9_-]{1,63}(?<!-)$/;
  const trimmed = typeof value === 'string' ? value.replace(/\.$/, '') : '';
  if (trimmed.length > 253 || !trimmed.split('.').every((part) => label.test(part)))
    throw new InvalidValue(
      `'${formatValue(value)}' not a valid PQDN or FQDN. Reason: Name '${formatValue(value)}' must be 1-63 characters long, each of which can only be alphanumeric or a hyphen`,
    );
  return typeof value === 'string' ? value.toLowerCase() : value;
};

export const dnsDomain: Reader = (value) => {
  const read = dnsName(value);
  if (read !== '' && !String(read).endsWith('.'))
    throw new InvalidValue(`'${formatValue(value)}' is not a FQDN; it must end with a '.'`);
  return read;
};

export const hostRoute = record({
  destination: { read: cidr, required: true },
  nexthop: { read: ip, required: true },
});
