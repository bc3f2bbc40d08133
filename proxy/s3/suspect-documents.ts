/** Reports lifecycle rules and policies of earlier releases that may not work as intended. */
import { isFailure, type SuspectDocument } from '#common';
import type { Container, ObjectService } from '#objects';
import { policyField } from './access/bucket-rights.ts';
import { type PolicyBounds, parsePolicy } from './access/policy-document.ts';
import { documentOf } from './config/bucket-document.ts';
import {
  type LifecycleRule,
  lifecycleCheckedField,
  lifecycleDocument,
} from './config/lifecycle.ts';
import { IamStore } from './iam/store.ts';
import { S3Failure } from './reply/s3-failure.ts';
import { parseStoredXml } from './xml/parse.ts';

type Objects = Pick<ObjectService, 'accounts' | 'containers' | 'records'>;

export async function* suspectS3Documents(
  objects: Objects,
  projectIds: () => Promise<readonly string[]>,
  signal: AbortSignal,
): AsyncGenerator<SuspectDocument> {
  for (const project of await projectIds()) {
    const ofBuckets = ofBucketsOf(objects, `AUTH_${project}`, signal);
    for (const found of [ofBuckets, ofIam(new IamStore(objects.records), `AUTH_${project}`)])
      for await (const { resource, ...rest } of found)
        yield { resource: `${resource} in project ${project}`, ...rest };
  }
}

async function* ofBucketsOf(
  { accounts, containers }: Objects,
  account: string,
  signal: AbortSignal,
): AsyncGenerator<SuspectDocument> {
  for (let marker: string | undefined = ''; marker !== undefined; ) {
    signal.throwIfAborted();
    const page = await accounts.listContainers(account, { limit: 1_000, marker });
    for (const { name } of page.entries) {
      if (name === undefined) continue;
      const bucket = await containers.open(account, name).catch((error: unknown) => {
        if (!isFailure(error, 'missing')) throw error;
      });
      if (bucket === undefined) continue;
      yield* ofLifecycle(bucket);
      const text = bucket.system[policyField];
      if (text !== undefined)
        yield* ofPolicy(
          text,
          { bucket: name },
          `policy of bucket ${name}`,
          's3api put-bucket-policy',
        );
    }
    marker = page.more ? page.entries.at(-1)?.name : undefined;
  }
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

async function* ofIam(store: IamStore, account: string): AsyncGenerator<SuspectDocument> {
  const { users, groups, roles, policies } = store;
  for (const [kind, entities] of [
    ['user', users],
    ['group', groups],
    ['role', roles],
  ] as const)
    for await (const holder of entities.all(account)) {
      const owner = `IAM ${kind} ${holder.name}`;
      for (const [name, text] of Object.entries(holder.policies))
        yield* ofPolicy(text, {}, `policy ${name} of ${owner}`, `iam put-${kind}-policy`);
      if ('trust' in holder && typeof holder.trust === 'string')
        yield* ofPolicy(
          holder.trust,
          { trust: true },
          `trust policy of ${owner}`,
          'iam update-assume-role-policy',
        );
    }
  for await (const { name, versions, used } of policies.all(account))
    for (const { text } of versions.filter(({ number }) => number === used))
      yield* ofPolicy(text, {}, `IAM policy ${name}`, 'iam create-policy-version --set-as-default');
}

function* ofPolicy(
  text: string,
  bounds: PolicyBounds,
  resource: string,
  command: string,
): Generator<SuspectDocument> {
  try {
    parsePolicy(text, { ...bounds, isNew: true });
  } catch (error) {
    if (!(error instanceof S3Failure)) throw error;
    const cause = `it may allow or deny other requests than intended, and would be refused now: ${error.message}`;
    yield { resource, cause, remedy: `correct the policy and put it again with aws ${command}` };
  }
}
