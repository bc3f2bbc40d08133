/** Reads and writes the file of tenants. */
import { dirname, resolve } from 'node:path';
import { Document, visit } from 'yaml';
import { readOperatorFile, readSmallInput } from '#common/documents/operator-file';
import { typingHint } from '#common/documents/typing-hints';
import { decodeText } from '#common/text';
import { printableLine, printableText } from '../../commands/printable.ts';
import { indented, LaidOutFailure } from '../../error-lines.ts';
import { type Tenants, tenantsForm } from './declarations.ts';
import { attempt, mistakesMax, type Reading } from './forms.ts';
import { Mistake } from './yaml-document.ts';
import { parseTree, pasted, type YamlNode } from './yaml-tree.ts';

export interface TenantsFile {
  readonly path: string;
  readonly tenants: Tenants;
  /** The line of a field or name in one of the objects and maps of `tenants`. */
  lineOf(holder: object | undefined, name: string): number;
}

const bytesMax = 32 * 1024 * 1024;
const hintedCharactersMax = 1_000_000;
const mistakesShownMax = 20;

export const tenantsSchema = {
  $schema: 'http://json-schema.org/draft-07/schema#',
  title: 'The tenants of a Pileus cloud',
  ...tenantsForm.schema,
  patternProperties: { '^x-': { description: 'A place for anchors' } },
};

export const readTenantsFile = (path: string, env: NodeJS.ProcessEnv): TenantsFile =>
  parseTenants(readOperatorFile(path, undefined, bytesMax), path, env);

export async function readTenantsInput(
  env: NodeJS.ProcessEnv,
  input: AsyncIterable<Buffer> = process.stdin,
): Promise<TenantsFile> {
  const bytes = await readSmallInput(input, 'The input', bytesMax);
  return parseTenants(decodeText(bytes, 'The input', { lineEnds: 'lf' }), 'The input', env);
}

/** As in Compose, a field that begins with `x-` only holds anchors. */
function withoutExtensions(tree: YamlNode): YamlNode {
  if (tree.kind !== 'map') return tree;
  return {
    ...tree,
    entries: new Map([...tree.entries].filter(([name]) => !name.startsWith('x-'))),
  };
}

export function parseTenants(text: string, path: string, env: NodeJS.ProcessEnv): TenantsFile {
  const folder = path.startsWith('/dev/') ? resolve() : dirname(resolve(path));
  const reading: Reading = { env, folder, mistakes: [], lines: new WeakMap() };
  let tenants: Tenants = {};
  try {
    const tree = parseTree(text);
    if (tree.kind === 'empty') throw new Mistake(1, 'the file is empty. Add projects or users');
    attempt(reading, tree.line, () => {
      tenants = tenantsForm.read(withoutExtensions(tree), reading);
    });
  } catch (error) {
    if (!(error instanceof Mistake)) throw error;
    reading.mistakes.push(error);
  }
  if (reading.mistakes.length > 0)
    refuseMistakes(path, reading.mistakes, typingHint(text.slice(0, hintedCharactersMax)));
  const lineOf = (holder: object | undefined, name: string) =>
    (holder && reading.lines.get(holder)?.get(name)?.line) ?? 1;
  return { path, tenants, lineOf };
}

export function refuseMistakes(path: string, mistakes: readonly Mistake[], hint = ''): void {
  if (mistakes.length === 0) return;
  const sorted = mistakes.toSorted((one, other) => one.line - other.line);
  // An alias repeats the mistakes of its anchor.
  const lines = [...new Set(sorted.map(({ line, message }) => `line ${line}: ${message}`))];
  const rest = mistakes.length < mistakesMax ? lines.length - mistakesShownMax : 'possibly';
  const more = rest === 'possibly' || rest > 0 ? [`and ${rest} more`] : [];
  throw new LaidOutFailure('invalid', 'bad-tenants-file', [
    `${path} cannot be applied${hint}. Nothing was changed.`,
    ...indented([...lines.slice(0, mistakesShownMax), ...more]),
  ]);
}

/**
 * Quotes what YAML 1.1 would misread, since Helm reads that version. What a terminal would act on
 * is in double quotes, where the escapes of `printableText` are YAML's own.
 */
export function renderTenants(tenants: Tenants): string {
  const options = { aliasDuplicateObjects: false, compat: 'yaml-1.1' } as const;
  const document = new Document(tenantsForm.write(tenants), options);
  visit(document, {
    Scalar: (_, node) => {
      const text = String(node.value);
      if (text === '<<' || pasted.test(text) || printableLine(text) !== text)
        node.type = 'QUOTE_DOUBLE';
    },
  });
  return printableText(document.toString({ lineWidth: 0, doubleQuotedAsJSON: true }));
}
