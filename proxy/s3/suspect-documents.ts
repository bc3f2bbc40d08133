/** Reports lifecycle rules, policies and ACLs of earlier releases that may not work as intended. */
import { isFailure, type SuspectDocument } from '#common';
import type { Container, ObjectService } from '#objects';
import { changedMeaningOfTrust, changedMeaningsOf } from '../access/changed-meanings.ts';
import { type Authenticator, accountOf } from '../authenticator.ts';
import { policyField } from './access/bucket-rights.ts';
import { findChangedMeaning } from './access/changed-policies.ts';
import { checkDeniedPrincipals, type Directory, directoryOf } from './access/check-principals.ts';
import { findAuthorship } from './access/delegation.ts';
import { parsePolicy } from './access/policy-document.ts';
import type { PolicyBounds } from './access/policy-types.ts';
import { documentOf } from './config/bucket-document.ts';
import {
  type LifecycleRule,
  lifecycleCheckedField,
  lifecycleDocument,
} from './config/lifecycle.ts';
import { replicationDocument } from './config/replication.ts';
import { IamStore } from './iam/store.ts';
import { S3Failure } from './reply/s3-failure.ts';
import { parseStoredXml } from './xml/parse.ts';

type Objects = Pick<ObjectService, 'accounts' | 'containers' | 'records'>;

export interface SuspectSources {
  readonly objects: Objects;
  readonly authenticator: Pick<Authenticator, 'findOwner' | 'hasUser'>;
}

interface Scan {
  readonly objects: Objects;
  readonly store: IamStore;
  readonly directory: Directory;
  readonly project: string;
  readonly account: string;
}

export async function* suspectS3Documents(
  { objects, authenticator }: SuspectSources,
  projectIds: () => Promise<readonly string[]>,
  signal: AbortSignal,
): AsyncGenerator<SuspectDocument> {
  const store = new IamStore(objects.records);
  const directory = directoryOf(authenticator, store);
  for (const project of await projectIds()) {
    const scan = { objects, store, directory, project, account: accountOf(project) };
    for (const found of [ofBucketsOf(scan, signal), ofIam(scan)])
      for await (const { resource, ...rest } of found)
        yield { resource: `${resource} in project ${project}`, ...rest };
  }
}

async function* ofBucketsOf(scan: Scan, signal: AbortSignal): AsyncGenerator<SuspectDocument> {
  const {
    account,
    objects: { accounts, containers },
  } = scan;
  for (let marker: string | undefined = ''; marker !== undefined;) {
    signal.throwIfAborted();
    const page = await accounts.listContainers(account, { limit: 1_000, marker });
    for (const { name } of page.entries) {
      if (name === undefined) continue;
      const bucket = await containers.open(account, name).catch((error: unknown) => {
        if (!isFailure(error, 'missing')) throw error;
      });
      if (bucket === undefined) continue;
      yield* ofLifecycle(bucket);
      yield* ofReplication(scan, bucket);
      for (const cause of changedMeaningsOf(bucket))
        yield {
          resource: `bucket ${name}`,
          cause,
          remedy: 'To see who has access, run pileus bucket access',
          isWarning: true,
        };
      const text = bucket.system[policyField];
      if (text !== undefined)
        yield* ofPolicy(scan, {
          text,
          bucket: name,
          resource: `policy of bucket ${name}`,
          command: 's3api put-bucket-policy',
        });
    }
    marker = page.more ? page.entries.at(-1)?.name : undefined;
  }
}

/** An earlier release let anybody who could configure a bucket replicate it to a foreign store. */
async function* ofReplication(
  { store, account }: Scan,
  bucket: Container,
): AsyncGenerator<SuspectDocument> {
  const rules = documentOf(replicationDocument, bucket)?.rules ?? [];
  const foreign = rules.find(({ destination }) => destination.target !== '');
  const text = bucket.system[replicationDocument.field] ?? '';
  if (foreign === undefined || findAuthorship(bucket, { name: 'replication', text })) return;
  const pages = [store.users, store.roles].map((entities) => entities.list(account, { limit: 1 }));
  const hasIam = (await Promise.all(pages)).some(({ entries }) => entries.length > 0);
  if (!hasIam && bucket.system[policyField] === undefined) return;
  yield {
    resource: `replication configuration of bucket ${bucket.name}`,
    cause: `an earlier version did not check that its author may write to ${foreign.destination.arn}`,
    remedy:
      'check the rules with aws s3api get-bucket-replication, then delete them, or put them again if they are right',
  };
}

/** Only parsed rules were stored, so a mistyped element shows only as a missing condition. */
function* ofLifecycle(bucket: Container): Generator<SuspectDocument> {
  if (bucket.system[lifecycleCheckedField] !== undefined) return;
  const rules = (documentOf(lifecycleDocument, bucket) ?? []).filter(mayHaveLostCondition);
  if (rules.length === 0) return;
  const ids = rules.map(({ id }) => JSON.stringify(id)).join(', ');
  yield {
    resource: `lifecycle configuration of bucket ${bucket.name}`,
    cause: `${rules.length === 1 ? 'rule' : 'rules'} ${ids} may delete more than intended: the filter is empty or has an And with a single condition, and an earlier version dropped mistyped elements of filters`,
    remedy:
      'check the rules with aws s3api get-bucket-lifecycle-configuration, then put the configuration again, unchanged if it is right',
  };
}

function mayHaveLostCondition({
  enabled,
  expiration,
  noncurrentDays,
  shown,
}: LifecycleRule): boolean {
  if (!enabled || (expiration === undefined && noncurrentDays === undefined)) return false;
  const filter = parseStoredXml(shown).child('Filter');
  if (filter === undefined) return shown === '<Prefix></Prefix>';
  const and = filter.child('And');
  const conditions = ['Prefix', 'Tag', 'ObjectSizeGreaterThan', 'ObjectSizeLessThan'].flatMap(
    (name) => (and ?? filter).children(name),
  );
  return conditions.length < (and === undefined ? 1 : 2);
}

async function* ofIam(scan: Scan): AsyncGenerator<SuspectDocument> {
  const { store, account } = scan;
  const { users, groups, roles, policies } = store;
  for (const [kind, entities] of [
    ['user', users],
    ['group', groups],
    ['role', roles],
  ] as const)
    for await (const holder of entities.all(account)) {
      const owner = `IAM ${kind} ${holder.name}`;
      for (const [name, text] of Object.entries(holder.policies))
        yield* ofPolicy(scan, {
          text,
          resource: `policy ${name} of ${owner}`,
          command: `iam put-${kind}-policy`,
        });
      if (!('trust' in holder) || typeof holder.trust !== 'string') continue;
      const cause = changedMeaningOfTrust(holder.trust);
      const remedy = 'To see the policy, run aws iam get-role';
      if (cause !== undefined) yield { resource: owner, cause, remedy, isWarning: true };
      yield* ofPolicy(scan, {
        text: holder.trust,
        trust: true,
        resource: `trust policy of ${owner}`,
        command: 'iam update-assume-role-policy',
      });
    }
  for await (const { name, versions, used } of policies.all(account))
    for (const { text } of versions.filter(({ number }) => number === used))
      yield* ofPolicy(scan, {
        text,
        resource: `IAM policy ${name}`,
        command: 'iam create-policy-version --set-as-default',
        isManaged: true,
      });
}

interface StoredPolicy extends PolicyBounds {
  readonly text: string;
  readonly resource: string;
  /** The AWS command that stores the document. */
  readonly command: string;
  readonly isManaged?: boolean;
}

async function* ofPolicy(
  { project, directory }: Scan,
  { text, resource, command, isManaged = false, ...bounds }: StoredPolicy,
): AsyncGenerator<SuspectDocument> {
  const remedy = `correct the policy and put it again with aws ${command}`;
  try {
    const changed = findChangedMeaning(text, parsePolicy(text, bounds), isManaged);
    if (changed !== undefined) return yield { resource, remedy, ...changed };
    const statements = parsePolicy(text, { ...bounds, project, isNew: true });
    await checkDeniedPrincipals(statements, project, directory);
  } catch (error) {
    if (!(error instanceof S3Failure)) throw error;
    const cause = `it may allow or deny other requests than intended, and would be refused now: ${error.message}`;
    yield { resource, cause, remedy };
  }
}
