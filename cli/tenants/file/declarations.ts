/**
 * Every field of the file. The check, the schema, the comparison and the export derive from these
 * declarations.
 */

import { isFailure } from '#common/failure';
import { badInput } from '#common/input/bad-input';
import { parseNetwork } from '#common/input/networks';
import { parseOrigin } from '#common/input/urls';
import { isShareName } from '#common/share-plan';
import { publicBlocks } from '#core/control/calls/storage-call-table';
import { tenantRoles } from '#core/control/calls/tenant-call-table';
import { checkTags } from '#proxy/s3/config/tags';
import { checkTargetName } from '#proxy/s3/notify/targets/definition';
import { checkBucketName } from '#proxy/s3/request/bucket-name';
import { checkAccessKey } from '#server/control-plane/first-start';
import { formatLock, lockArgument } from '../../commands/buckets/bucket-options.ts';
import { parseCode } from '../../commands/buckets/erasure.ts';
import { sizeArgument } from '../../commands/options.ts';
import { type Form, field, listOf, mapOf, orNone, recordOf, scalar, type Values } from './forms.ts';
import { policy } from './policy.ts';
import { quotas } from './quotas.ts';
import { targetFields } from './targets.ts';
import * as values from './values.ts';

const { flag, matching, oneOf, span, text } = values;

/** Keystone's names have no space at either end. */
const plainName = (lengthMax: number) =>
  matching(
    new RegExp(`^(?!\\s).{1,${lengthMax}}(?<!\\s)$`, 'su'),
    `a name of 1 to ${lengthMax} characters, without a space at either end`,
  );
const label = matching(/^.{1,255}$/su, 'a name of 1 to 255 characters');
const projectName = plainName(64);
const iamName = matching(/^[\w+=,.@-]{1,128}$/, 'a name of letters, digits and + = , . @ _ -');

export const keyFields = {
  secretEnv: field('The environment variable that holds its secret', values.secretInVariable),
  secretFile: field('The file that holds its secret, relative to this one', values.secretInFile),
  name: field('A name to recognize it by', text(label)),
  expires: field('When it stops working', orNone(values.instant), { initial: null }),
  suspended: field(
    'Suspends it. Only `pileus user key resume` ends a suspension',
    scalar({ const: true }, (typed) => {
      if (values.findFlag(typed) === true) return true;
      throw badInput(
        'expected true. To resume the key, remove this line and run `pileus user key resume`',
      );
    }),
  ),
};

export const projectKeyFields = {
  ...keyFields,
  project: field(
    "The project that it opens. By default, that of the user's only role",
    text(projectName),
  ),
};

const keysOf = <T>(form: Form<T>) =>
  field(
    'S3 keys, by access key',
    mapOf((name) => checkAccessKey('an access key', name), form),
  );

const enabled = field("False refuses the user's password, tokens and keys", flag, {
  initial: true,
});

export const userFields = {
  roles: field('Its role, by project', mapOf(projectName, orNone(oneOf(tenantRoles)))),
  enabled,
  passwordEnv: field('The environment variable that holds its password', values.secretInVariable),
  passwordFile: field('The file that holds its password', values.secretInFile),
  keys: keysOf(recordOf(projectKeyFields)),
};

export const iamUserFields = {
  enabled,
  keys: keysOf(recordOf(keyFields)),
  policies: field('Inline policies, by name', mapOf(iamName, orNone(policy))),
};

const expiry = (what: string, max = 36_500) =>
  field(`Delete ${what} after so many days`, orNone(span('days', 1, max)), {
    initial: null,
    asks: (days, before) =>
      days !== null && days < (before ?? Infinity) && `${what} are deleted after ${days} days`,
  });

export const ruleFields = {
  prefix: field('Only for names that begin with this', text(), { initial: '' }),
  expireDays: expiry('objects', 2 ** 31 - 1),
  expireVersionsDays: expiry('old versions', 2 ** 31 - 1),
  expireUploadsDays: expiry('unfinished uploads', 2 ** 31 - 1),
};

const objectLock = scalar(
  { type: ['string', 'boolean'], examples: ['compliance:30d', 'governance:1y', 'on'] },
  (typed) => {
    const isOn = typed === 'none' ? false : values.findFlag(typed);
    return isOn === false ? null : lockArgument(isOn ? 'on' : typed);
  },
  (lock) => (lock === null ? 'off' : formatLock(lock)),
);

const erasure = text((typed) => {
  matching(/^[1-9]\d*\+[1-9]\d*$/, 'data and parity fragments, such as 4+2')(typed);
  parseCode(typed);
});

const origins = listOf(scalar({ type: 'string' }, parseOrigin));

export const bucketSettings = {
  quota: field('The most that it may store, such as 10GiB', values.sizeLimit, { initial: -1 }),
  objects: field('The most objects that it may store', values.numberLimit, { initial: -1 }),
  requests: field('The most requests a second', values.requestRate, { initial: -1 }),
  bandwidth: field('The most bytes a second, such as 50MiB', values.bandwidth, { initial: -1 }),
  erasure: field('An erasure code, such as 4+2', erasure, {
    asks: (_, __, isNew) => !isNew && 'its objects are converted, and cannot return to replicas',
  }),
  disks: field('The class of disks for its objects', oneOf(['auto', 'ssd', 'hdd']), {
    initial: 'auto',
  }),
  versioning: field('Keep old versions', oneOf(['on', 'off', 'suspended'], ['off', 'on']), {
    initial: 'off',
    isMet: (wanted, present) => wanted === present || (wanted === 'off' && present !== 'on'),
  }),
  objectLock: field('Keep new versions from deletion, as in compliance:30d', objectLock, {
    initial: null,
    asks: () => 'Object Lock cannot be turned off, and locked versions keep their space',
    refuses: (wanted) =>
      wanted === null && 'Object Lock cannot be turned off. Write on for no default retention',
  }),
  expireDays: expiry('objects and unfinished uploads'),
  expireVersionsDays: expiry('old versions'),
  encryption: field('Encrypt new objects on disk', flag, { initial: false }),
  cors: field(
    'The origins whose pages may call it',
    {
      ...origins,
      read: (node, reading) => {
        const all = orNone(origins).read(node, reading) ?? [];
        if (all.length > 100) throw badInput('expected at most 100 origins');
        return all;
      },
    },
    { initial: [] },
  ),
};

const blocks = listOf(oneOf(publicBlocks));

/** What strangers can read, apart from the policy. */
export const publicSettings = {
  website: field('Serve it to anyone as a static site', flag, {
    initial: false,
    asks: (isOn) => isOn && 'a website is open to anyone',
  }),
  public: field(
    'Whether anyone may read, or list and read. per-object leaves that to the policy and to the ACLs of objects, and off blocks those too',
    oneOf(['off', 'per-object', 'read', 'list'], ['off', 'read']),
    {
      asks: (access, present) =>
        access === 'per-object'
          ? present === 'off' && 'objects with a public ACL become public'
          : access !== 'off' && `anyone can ${access} its objects`,
    },
  ),
  publicAccessBlock: field(
    "The settings of S3's Block Public Access that are on",
    {
      ...blocks,
      read: (node, reading) => {
        const named = orNone(blocks).read(node, reading) ?? [];
        return publicBlocks.filter((one) => named.includes(one));
      },
    },
    {
      asks: (wanted, present = [], isNew) =>
        !isNew &&
        present.some((one) => !wanted.includes(one)) &&
        'public policies or ACLs can take effect',
    },
  ),
};

function checkTag(key: string, value: string): void {
  try {
    checkTags([[key, value]], 1);
  } catch (error) {
    if (!isFailure(error)) throw error;
    throw badInput(
      'a tag has only letters, digits, spaces and _ . : / = + - @. Its key has 1 to 128 of them and does not begin with aws:, and its value has at most 256',
    );
  }
}

const ruleId = (id: string) => {
  label(id);
  if (/^pileus-expire(-versions)?$/.test(id))
    throw badInput('this ID belongs to expireDays or expireVersionsDays. Choose another');
};

export const bucketFields = {
  ...bucketSettings,
  ...publicSettings,
  lifecycle: field('Further lifecycle rules, by ID', mapOf(ruleId, orNone(recordOf(ruleFields)))),
  tags: field(
    'Its tags',
    mapOf(
      (key) => checkTag(key, ''),
      text((value) => checkTag('key', value)),
    ),
  ),
  grants: field(
    'What each user may do with its objects. An IAM user of another project is PROJECT:NAME',
    mapOf(plainName(512), orNone(oneOf(['read', 'write']))),
  ),
  policy: field('Its bucket policy', orNone(policy), { initial: null }),
};

const sectorBytes = 512;
const volumeSize = scalar(
  { type: ['string', 'integer'] },
  (typed) => Math.ceil(sizeArgument(values.plainly(typed)) / sectorBytes) * sectorBytes,
  values.formatSize,
);

const volumeSizeRules = {
  asks: (_: unknown, __: unknown, isNew: boolean) => !isNew && 'a volume cannot shrink again',
  refuses: (wanted: number, present = 0) =>
    wanted < present && `a volume cannot shrink. Write ${values.formatSize(present)} or more`,
};

export const volumeFields = {
  size: field('Its size, such as 10GiB', volumeSize, volumeSizeRules),
  snapshots: field('The snapshots to keep, as in {hourly: 24, daily: 7}', values.schedule, {
    initial: new Map(),
    // A schedule that has ended leaves its snapshots to the next schedule.
    asks: (wanted, present = new Map(), isNew) =>
      !isNew &&
      wanted.size > 0 &&
      (present.size === 0 ||
        [...present].some(([period, count]) => count > (wanted.get(period) ?? 0))) &&
      'any scheduled snapshots beyond the new counts are deleted',
  }),
  retention: field(
    'The period of point-in-time recovery, such as 7d',
    span('seconds', 0, 31_622_400),
    {
      initial: 0,
      asks: (wanted, present = 0) => wanted < present && 'older points in time are lost',
    },
  ),
  durability: field(
    'Two names of the same: a flush waits for a majority of the replicas',
    oneOf(['local', 'replicated']),
    { isMet: () => true },
  ),
  encrypt: field(
    'The name of its encryption key, such as default',
    text((typed) => {
      if (values.findFlag(typed) !== undefined || !/^[\w.-]{1,64}$/.test(typed))
        throw badInput('expected the name of a key, such as default');
    }),
    {
      refuses: () => 'only a new volume can get a key. Remove the line, or choose another name',
    },
  ),
};

const network = scalar({ type: 'string' }, parseNetwork, String);

export const shareFields = {
  size: field(
    'Its size, such as 500GiB',
    scalar(
      { type: ['string', 'integer'] },
      (typed) => Math.ceil(sizeArgument(values.plainly(typed)) / 2 ** 30) * 2 ** 30,
      values.formatSize,
    ),
    volumeSizeRules,
  ),
  smb: field("Whether the project's keys open it over SMB", values.flag, { initial: true }),
  nfs: field('The networks that NFS admits', listOf(network), { initial: [] }),
  snapshots: volumeFields.snapshots,
  encrypt: field('Whether its volume is encrypted', values.flag, {
    initial: false,
    refuses: () => 'only a new share can choose this. Remove the line, or choose another name',
  }),
};

function shareName(name: string): void {
  if (!isShareName(name))
    throw badInput(
      'expected up to 63 lower-case letters, digits and hyphens, and no reserved name',
    );
}

export const projectFields = {
  quotas: field('Its limits. Each can also be none or default', quotas),
  iamUsers: field(
    'Users that have only the rights of their grants and policies',
    mapOf(iamName, recordOf(iamUserFields)),
  ),
  buckets: field('Buckets, by name', mapOf(checkBucketName, recordOf(bucketFields))),
  volumes: field('Volumes, by name', mapOf(label, recordOf(volumeFields))),
  shares: field('Shared folders, by name', mapOf(shareName, recordOf(shareFields))),
};

const fileFields = {
  projects: field('Projects, by name', mapOf(projectName, recordOf(projectFields))),
  users: field('Users that have roles in projects', mapOf(plainName(255), recordOf(userFields))),
  targets: field(
    'Receivers of bucket events and of the audit log, by name',
    mapOf(checkTargetName, orNone(recordOf(targetFields))),
  ),
};

export const tenantsForm = recordOf(fileFields);

export type Tenants = Values<typeof fileFields>;
export type Project = Values<typeof projectFields>;
export type Bucket = Values<typeof bucketFields>;
export type Volume = Values<typeof volumeFields>;
export type Key = Values<typeof projectKeyFields>;
/** An IAM user has no role and no password, and another user has no policy. */
export type User = Values<typeof userFields> & Pick<Values<typeof iamUserFields>, 'policies'>;
