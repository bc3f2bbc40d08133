/** Merges concurrent changes of one policy: the result allows nothing that either refuses. */
import {
  isMinioDocument,
  isObject,
  minioId,
  policyBytesMax,
} from '../../access/policy-document.ts';

type Statement = Readonly<Record<string, unknown>>;

const listOf = (value: unknown): readonly unknown[] => [value ?? []].flat();
const isAllow = ({ Effect }: Statement): boolean => Effect === 'Allow';

function statementsOf(text: string | null): Statement[] {
  const document: unknown = JSON.parse(text ?? '{}');
  const statements = listOf(isObject(document) ? document.Statement : undefined);
  return statements.filter(isObject).map(({ Sid: _, ...statement }) => statement);
}

export const allowsNothing = (text: string): boolean => !statementsOf(text).some(isAllow);

/**
 * Keeps every Deny, and each allowed action that all texts allow. Null stands for a deletion, and
 * is the result if any text is null and no Deny is left.
 */
export function stricterPolicy(texts: readonly (string | null)[], isTrust = false): string | null {
  const [first = null] = texts;
  if (texts.every((text) => text === first)) return first;
  const policies = texts.map(statementsOf);
  const denied = policies.flat().filter((statement) => !isAllow(statement));
  if (denied.length === 0 && texts.includes(null)) return null;
  const allowed = policies
    .flat()
    .filter(isAllow)
    .flatMap((statement) => commonPart(statement, policies));
  const scope = isTrust ? { Principal: '*' } : { Resource: '*' };
  // A policy needs a statement, and this statement matches no request.
  const neutral = { Effect: 'Deny', NotAction: '*', ...scope };
  const dialects = new Set(
    texts.flatMap((text) => (text ? isMinioDocument(JSON.parse(text)) : [])),
  );
  // Statements for MinIO and for IAM mean different things, so one document cannot hold both.
  const merged = (dialects.size > 1 ? [] : [[...denied, ...allowed], denied])
    .map((statements) =>
      documentOf(statements.length === 0 ? [neutral] : statements, dialects.has(true)),
    )
    .find((text) => Buffer.byteLength(text) <= policyBytesMax);
  return merged ?? documentOf([{ Effect: 'Deny', Action: '*', ...scope }]);
}

function documentOf(statements: readonly Statement[], isMinio = false): string {
  const Statement = [...new Map(statements.map((one) => [JSON.stringify(one), one])).values()];
  return JSON.stringify({
    Version: '2012-10-17',
    Id: `${isMinio ? minioId : ''}MergedAfterConflict`,
    Statement,
  });
}

function commonPart(statement: Statement, policies: readonly Statement[][]): Statement[] {
  const isCommon = (part: Statement) =>
    policies.every((policy) => policy.some((other) => covers(other, part)));
  if (isCommon(statement)) return [statement];
  const Action = listOf(statement.Action).filter((one) => isCommon({ ...statement, Action: one }));
  return Action.length === 0 ? [] : [{ ...statement, Action }];
}

/** True only if `wide` applies wherever `narrow` does. It recognizes the usual cases. */
function covers(wide: Statement, narrow: Statement): boolean {
  return Object.keys({ ...wide, ...narrow }).every((key) => {
    const [one, other] = [wide[key], narrow[key]];
    if (JSON.stringify(one) === JSON.stringify(other)) return true;
    if (key === 'Condition') return one === undefined;
    if ((key !== 'Action' && key !== 'Resource') || other === undefined) return false;
    const patterns = listOf(one).map(String);
    return listOf(other).every((name) => patterns.some((glob) => includes(glob, String(name))));
  });
}

const includes = (glob: string, name: string): boolean =>
  glob === name || (glob.endsWith('*') && name.startsWith(glob.slice(0, -1)));
