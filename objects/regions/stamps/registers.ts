/** The parts of an object that change independently of each other in an asynchronous bucket. */
import type { Fields } from '../../fields.ts';
import type { ObjectInfo } from '../../object-service.ts';
import { aclField, commonAcl, decodeAcl, encodeAcl } from '../../rows/s3-acl.ts';
import { tagsField } from '../../rows/s3-fields.ts';
import { storageClassField } from '../../rows/storage-class.ts';
import { legalHoldField, lockModeField, lockUntilField } from '../../versions/version-lock.ts';
import { stampFields } from './stamp.ts';

/** An absent value is the empty string. */
export interface Register {
  /** Part of the stored format. */
  readonly name: string;
  readonly systemFields: readonly string[];
  read(info: ObjectInfo): string;
  /** Absent for the metadata, which a merge takes with the rest of the row. */
  write?(info: ObjectInfo, value: string): ObjectInfo;
  /** Resolves concurrent changes. If absent, the later change wins. */
  stricter?(values: readonly string[]): string;
}

function withSystem(info: ObjectInfo, changes: Fields): ObjectInfo {
  const fields = Object.entries({ ...info.system, ...changes });
  return { ...info, system: Object.fromEntries(fields.filter(([name]) => changes[name] !== '')) };
}

const systemRegister = (name: string, field: string): Register => ({
  name,
  systemFields: [field],
  read: ({ system }) => system[field] ?? '',
  write: (info, value) => withSystem(info, { [field]: value }),
});

const acl: Register = {
  ...systemRegister('acl', aclField),
  // An object without an ACL is private.
  stricter: (values) =>
    values.includes('') ? '' : encodeAcl(commonAcl(values.map((text) => decodeAcl(text, '')))),
};

const retention: Register = {
  name: 'retention',
  systemFields: [lockModeField, lockUntilField],
  read: ({ system }) => `${system[lockModeField] ?? ''} ${system[lockUntilField] ?? ''}`.trimEnd(),
  write: (info, value) => {
    const [mode = '', until = ''] = value.split(' ');
    return withSystem(info, { [lockModeField]: mode, [lockUntilField]: until });
  },
  stricter: (values) => {
    const set = values.filter((value) => value !== '').map((value) => value.split(' '));
    if (set.length === 0) return '';
    const mode = set.some(([each]) => each === 'COMPLIANCE') ? 'COMPLIANCE' : 'GOVERNANCE';
    return `${mode} ${Math.max(...set.map(([, until = 0]) => Number(until)))}`;
  },
};

const legalHold: Register = {
  ...systemRegister('hold', legalHoldField),
  stricter: (values) => (values.includes('ON') ? 'ON' : 'OFF'),
};

const expiry: Register = {
  name: 'expiry',
  systemFields: [],
  read: ({ deleteAtS }) => String(deleteAtS ?? ''),
  write: ({ deleteAtS: _, ...info }, value) =>
    value === '' ? info : { ...info, deleteAtS: Number(value) },
  stricter: (values) => (values.includes('') ? '' : String(Math.max(...values.map(Number)))),
};

const contentType: Register = {
  name: 'type',
  systemFields: [],
  read: (info) => info.contentType,
  write: (info, value) => ({ ...info, contentType: value }),
};

const modified: Register = {
  name: 'modified',
  systemFields: [],
  read: ({ modifiedUs }) => String(modifiedUs),
  write: (info, value) => ({ ...info, modifiedUs: Number(value) }),
};

export const lockRegisters: readonly Register[] = [retention, legalHold];

const named: readonly Register[] = [
  acl,
  systemRegister('tags', tagsField),
  systemRegister('class', storageClassField),
  ...lockRegisters,
  expiry,
  contentType,
  modified,
];

const otherFields = new Set([...stampFields, ...named.flatMap((each) => each.systemFields)]);

/** User metadata, stored headers, and every field that no other register has. */
export const metadataRegister: Register = {
  name: 'metadata',
  systemFields: [],
  read: ({ metadata, headers, checksums, system }) =>
    JSON.stringify([
      ...[metadata, headers, checksums].map((fields) => Object.entries(fields).sort()),
      Object.entries(system)
        .filter(([name]) => !otherFields.has(name))
        .sort(),
    ]),
};

export const registers: readonly Register[] = [...named, metadataRegister];
