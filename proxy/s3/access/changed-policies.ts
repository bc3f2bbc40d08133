/** Tells `doctor` which stored policies mean something else than under release 0.4. */
import { matchesGlob } from './glob.ts';
import { matchingActions } from './known-actions.ts';
import { minioId } from './policy-document.ts';
import type { Statement } from './policy-types.ts';

export interface ChangedPolicy {
  readonly cause: string;
  /** Absent if the policy only has to be corrected. */
  readonly remedy?: string;
}

const createAgain = 'create it again with mc admin policy create';

/** `isManaged`: the policy is managed, as `mc admin policy create` makes it. */
export function findChangedMeaning(
  text: string,
  statements: readonly Statement[],
  isManaged: boolean,
): ChangedPolicy | undefined {
  const unevaluated = statements
    .flatMap(({ allows, conditions }) => (allows ? conditions : []))
    .find(({ isUnevaluated }) => isUnevaluated);
  if (unevaluated !== undefined)
    return {
      cause: `an Allow has a condition on ${unevaluated.key}, which is not evaluated, so it allows nothing`,
    };
  const isMinio = statements.some((statement) => statement.isMinio);
  if (isMinio && !text.includes(`"Id":"${minioId}`) && statements.some(wasNotTranslated))
    return {
      cause:
        "it now follows MinIO's rules for NotAction, NotResource, bucket patterns and conditions",
      remedy: `check it with mc admin policy info, then ${createAgain}, unchanged if it is right`,
    };
  if (isMinio || !isManaged || !isInMinioForm(text) || !statements.some(restrictsMoreInMinio))
    return undefined;
  return {
    cause:
      "it may have been written for MinIO, but an earlier version did not record that. It follows Amazon's rules, by which it restricts less",
    remedy: `if it is for MinIO, ${createAgain}; otherwise add the bucket's own ARN and the actions on versions to what it excludes`,
  };
}

/** Release 0.4 stored MinIO's policies in this form. Other clients of IAM seldom send it. */
const isInMinioForm = (text: string): boolean =>
  /^\{("Id":"[^"]*",)?"Version":"[\d-]+","Statement":\[\{"/.test(text);

function wasNotTranslated({ notActions, notResources, conditions, resources }: Statement): boolean {
  const hasPattern = resources.some((resource) => /^[^/]*[*?][^/]/.test(resource));
  return notActions || notResources || conditions.length > 0 || hasPattern;
}

function restrictsMoreInMinio(statement: Statement): boolean {
  const { allows, actions, notActions, resources, notResources } = statement;
  if (allows !== notResources) return false;
  const names = (action: string) => actions.some((pattern) => matchesGlob(pattern, action));
  const missesVersions = ['get', 'put', 'delete'].some(
    (verb) => names(`s3:${verb}objecttagging`) && !names(`s3:${verb}objectversiontagging`),
  );
  const isOnBuckets =
    notActions || actions.flatMap(matchingActions).some(({ onObjects }) => !onObjects);
  const missesBucket = resources.some((resource) => {
    const bucket = /^([^/]*)\/\*?$/.exec(resource)?.[1];
    return bucket !== undefined && !resources.includes(bucket);
  });
  return (isOnBuckets && missesBucket) || (!allows && !notActions && missesVersions);
}
