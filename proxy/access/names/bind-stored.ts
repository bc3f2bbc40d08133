/** Binds the names that an earlier release has stored, to their present holders. */
import { isFailure, type JobOptions, type RunningJob, startJob } from '#common';
import { containerNames, type Fields, type ObjectService } from '#objects';
import { policyField } from '../../s3/access/bucket-rights.ts';
import { IamFailure } from '../../s3/iam/iam-failure.ts';
import { IamStore } from '../../s3/iam/store.ts';
import { accountAclField, readAclField, writeAclField } from '../entries.ts';
import { bindNames, type NamedField, type Row, storedIn } from './bind-names.ts';
import type { NameSources } from './find-holders.ts';
import { holdersField } from './holders.ts';
import { policyNames } from './named-documents.ts';

export interface BindingParts
  extends NameSources,
    Pick<JobOptions, 'clock' | 'log' | 'observers' | 'isPaused'> {
  readonly objects: Pick<ObjectService, 'accounts' | 'containers' | 'records'>;
  readonly resellerPrefixes: readonly string[];
  projectIds(): Promise<readonly string[]>;
}

/** Such names still arrive from members that are not yet upgraded, and from backups. */
const everyMs = 86_400_000;

export function startNameBinding(parts: BindingParts): RunningJob {
  const { clock, log, observers, isPaused } = parts;
  let round: AsyncGenerator<void> | undefined;
  const step = async () => {
    const running = round ?? bindStoredNames(parts);
    // A round that fails starts again.
    round = undefined;
    if ((await running.next()).done === true) return 'idle';
    round = running;
    return 'busy';
  };
  const options = { clock, log, observers, isPaused, restRatio: 3, idleMs: everyMs };
  return startJob({ name: 'binding of names', step }, options);
}

/** Yields after each row. An account or a bucket that fails does not hold up the others. */
export async function* bindStoredNames(parts: BindingParts): AsyncGenerator<void> {
  const failures: unknown[] = [];
  const skip = (error: unknown) => {
    if (isFailure(error, 'closed')) throw error;
    failures[0] ??= error;
  };
  for (const project of await parts.projectIds())
    for (const prefix of parts.resellerPrefixes)
      try {
        yield* bindAccount(parts, `${prefix}_${project}`, skip);
        yield* bindRoles(parts, `${prefix}_${project}`);
      } catch (error) {
        skip(error);
      }
  if (failures.length > 0) throw failures[0];
}

async function* bindAccount(
  parts: BindingParts,
  account: string,
  skip: (error: unknown) => void,
): AsyncGenerator<void> {
  const { accounts, containers } = parts.objects;
  const { system } = await accounts.get(account);
  const ofAccount = await planBinding(parts, { account, system }, [accountAclField]);
  if (ofAccount !== undefined) await accounts.update(account, ofAccount, { frees: true });
  yield;
  for await (const { name } of containerNames(accounts, account)) {
    try {
      const bucket = await containers.open(account, name);
      const change = await planBinding(parts, bucket, [policyField, readAclField, writeAclField]);
      if (change !== undefined) await containers.update(bucket, change, { frees: true });
    } catch (error) {
      if (!isFailure(error, 'missing')) skip(error);
    }
    yield;
  }
}

/** Undefined if all names are bound. The change skips a document that is replaced meanwhile. */
async function planBinding(parts: BindingParts, row: Row, fields: readonly NamedField[]) {
  const found = new Map<NamedField, string>();
  for (const field of fields) {
    const stored = storedIn(row, field);
    const holders = await bindNames(parts, stored);
    if (holders !== undefined && holders !== stored.holders) found.set(field, holders);
  }
  if (found.size === 0) return undefined;
  return (present: { readonly system: Fields }) => {
    const system = { ...present.system };
    for (const [field, holders] of found)
      if ([field, holdersField(field)].every((name) => system[name] === row.system[name]))
        system[holdersField(field)] = holders;
    return { system };
  };
}

async function* bindRoles(parts: BindingParts, account: string): AsyncGenerator<void> {
  const { roles } = new IamStore(parts.objects.records);
  for await (const { name, trust: text, trustHolders: before } of roles.all(account)) {
    const trustHolders = await bindNames(parts, {
      kind: policyNames,
      account,
      text,
      holders: before,
    });
    if (trustHolders !== undefined && trustHolders !== before)
      await roles
        .change(account, name, (role) =>
          role.trust === text && role.trustHolders === before ? { ...role, trustHolders } : role,
        )
        .catch((error: unknown) => {
          if (!(error instanceof IamFailure) || error.iamCode !== 'NoSuchEntity') throw error;
        });
    yield;
  }
}
