/**
 * A bucket policy names its bucket. Under another name the policy is invalid, or its Deny
 * statements match nothing.
 */
import { Failure } from '#common';
import type { Fields } from '#objects';

const policyField = 's3-policy';
/** S3 does not evaluate a longer policy. */
const policyBytesMax = 20_480;

/**
 * Rewrites the policy so that it decides for `to` as it did for `from`. Fails if that is not
 * possible.
 */
export function withRenamedPolicy(system: Fields, from: string, to: string): Fields {
  const text = system[policyField];
  if (text === undefined || from === to) return system;
  const refused = (cause: string) =>
    new Failure(
      'conflict',
      'import-refused',
      `The policy of bucket ${from} cannot take the name ${to}, because ${cause}. Restore it into another project, with --project and without --to`,
    );
  if (/[*?$]/.test(to)) throw refused('that name would be a pattern');
  const renamed = (arn: string) =>
    arn.replace(/(?<=^(?:[^:]*:){5})[^/]*/, (name) => {
      if (name === from && !/[*?$]/.test(name)) return to;
      if (/^[^*?$]*\*$/.test(name) && from.startsWith(name.slice(0, -1))) return `${to}*`;
      throw refused('it names buckets by a pattern');
    });
  // The cast is safe: S3 validated the policy before it was stored.
  type Statement = Partial<Record<'Resource' | 'NotResource', string | string[]>>;
  const document = JSON.parse(text) as { readonly Statement: Statement | Statement[] };
  for (const statement of [document.Statement].flat())
    for (const key of ['Resource', 'NotResource'] as const) {
      const arns = statement[key];
      if (arns !== undefined)
        statement[key] = Array.isArray(arns) ? arns.map(renamed) : renamed(arns);
    }
  const policy = JSON.stringify(document);
  if (Buffer.byteLength(policy) > policyBytesMax) throw refused('it would be too long');
  return { ...system, [policyField]: policy };
}
