/**
 * The stored form of a policy that was written for MinIO. Its `Id` says so, and the evaluator then
 * follows MinIO's rules (../access/DESIGN.md).
 */
import { repeatedKey } from '../../repeated-key.ts';
import { isImplied, isObject, minioId } from '../access/policy-document.ts';

type Json = Readonly<Record<string, unknown>>;

const listOf = (value: unknown): readonly unknown[] => [value ?? []].flat();

/** Text that is no policy is returned as it is, for the parser to refuse. */
function rewrite(text: string, change: (id: string, statements: Json[]) => Json): string {
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch {
    return text;
  }
  if (!isObject(document) || repeatedKey(text) !== undefined) return text;
  const { ID, Id = ID, Version, Statement, ...rest } = document;
  const statements = listOf(Statement);
  if (!statements.every(isObject)) return text;
  const id = String(Id ?? '');
  const changed = change(
    id.startsWith(minioId) ? id.slice(minioId.length) : id,
    statements.filter((statement) => !isImplied(statement)),
  );
  return JSON.stringify({ ...rest, Version: Version || '2012-10-17', ...changed });
}

/** Also removes what MinIO ignores and IAM refuses: principals, and a repeated `Sid`. */
export const asMinioPolicy = (text: string): string =>
  rewrite(text, (id, statements) => ({
    Id: minioId + id,
    Statement: statements.map(({ Principal: _, Sid, ...rest }, at) =>
      Sid && statements.findIndex((other) => other.Sid === Sid) === at ? { Sid, ...rest } : rest,
    ),
  }));

/** A stored policy as its author wrote it. */
export const asWritten = (text: string): string =>
  rewrite(text, (id, Statement) => ({ Id: id || undefined, Statement }));

/** MinIO's clients send an empty policy to say that a key has no policy of its own. */
export const isEmptyPolicy = (document: unknown): boolean =>
  isObject(document) &&
  listOf(document.Statement).length === 0 &&
  Object.keys(document).every((name) => /^(Version|I[dD]|Statement)$/.test(name));
