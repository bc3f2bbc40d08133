/** Compares a bucket's configuration documents by their structure, whichever server wrote them. */
import { XMLParser, XMLValidator } from 'fast-xml-parser';
import { type BucketDocuments, jsonObject, parseJson } from './minio-configuration.ts';

const parser = new XMLParser({
  ignoreDeclaration: true,
  parseTagValue: false,
  trimValues: false,
  htmlEntities: true,
});

/** The arguments by which `ItemLedger.take` notices a change. */
export function comparable(documents: BucketDocuments) {
  const each = (form: (text: string) => unknown) =>
    Object.entries(documents).map(([name, text]) => [name, form(text)]);
  return {
    content: each(canonicalForm),
    formerContent: each((text) => text.split(/[<>,[\]"]/).sort()),
  };
}

/** Equal for XML or JSON documents that differ only in order, escapes and empty elements. */
export function canonicalForm(text: string): string {
  if (XMLValidator.validate(text) !== true) return formOf(parseJson(text), JSON.stringify) || text;
  const normal = text
    .replaceAll('.000Z</Date>', 'Z</Date>')
    .replaceAll(/(<ExpiredObject(?:DeleteMarker|AllVersions)>)false</g, '$1<');
  return formOf(parser.parse(normal), (value) => (value === '' ? '' : JSON.stringify(value)));
}

type Policy = Readonly<Record<string, unknown>>;

/** Whether `policy` lacks an Allow of `former`, or has a further Deny. */
export function allowsLess(policy: Policy, former: Policy): boolean {
  const lacks = (one: Policy, other: Policy, effect: string) => {
    const known = new Set(termsOf(one, effect));
    return termsOf(other, effect).some((term) => !known.has(term));
  };
  return lacks(policy, former, 'Allow') || lacks(former, policy, 'Deny');
}

/** Returns one term for each action and resource, so that a statement may gain others. */
function termsOf(policy: Policy, effect: string): string[] {
  return [policy.Statement ?? []].flat().flatMap((statement) => {
    const { Sid: _, Effect, Action, Resource, ...rest } = jsonObject(statement);
    if (Effect !== effect) return [];
    return [Action]
      .flat()
      .flatMap((action) =>
        [Resource].flat().map((resource) => formOf({ action, resource, rest }, JSON.stringify)),
      );
  });
}

function formOf(node: unknown, leaf: (value: unknown) => string): string {
  if (typeof node !== 'object' || node === null) return leaf(node);
  const parts = Object.entries(node).flatMap(([name, children]) =>
    // Text beside elements is indentation.
    (name === '#text' ? [] : [children].flat())
      .map((child) => formOf(child, leaf))
      .flatMap((form) => (form === '' ? [] : `${JSON.stringify(name)}(${form})`)),
  );
  return parts.sort().join('');
}
