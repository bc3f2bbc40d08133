/** A bucket's CORS configuration. */

import { MatchBudget, matchesGlob } from '../access/glob.ts';
import { invalidRequest, type S3Failure } from '../reply/s3-failure.ts';
import { xmlSchemas } from '../xml/documents.ts';
import type { XmlNode } from '../xml/parse.ts';
import { malformedXml } from '../xml/schema.ts';
import { element, optionalElement, wrap } from '../xml/write.ts';
import type { BucketDocument } from './bucket-document.ts';
import { wholeNumber } from './document-fields.ts';

export interface CorsRule {
  readonly id: string | undefined;
  readonly origins: readonly string[];
  readonly methods: readonly string[];
  readonly headers: readonly string[];
  readonly exposed: readonly string[];
  readonly maxAgeS: number | undefined;
}

const rulesMax = 100;
const methods = new Set(['GET', 'PUT', 'POST', 'DELETE', 'HEAD']);

/** What pages may read by default. Viewers and players need the headers of ranges. */
export const exposedHeaders = [
  ...['ETag', 'Location', 'Date', 'Accept-Ranges', 'Content-Range', 'Content-Encoding'],
  ...['Content-Disposition', 'x-amz-version-id', 'x-amz-request-id'],
];

export const corsDocument: BucketDocument<readonly CorsRule[]> = {
  field: 's3-cors',
  schema: xmlSchemas.cors,
  absent: { error: 'NoSuchCORSConfiguration' },
  parse: (root) => {
    const rules = root.children('CORSRule').map(parseRule);
    if (rules.length > rulesMax)
      throw malformedXml(`the configuration can have at most ${rulesMax} rules`);
    return rules;
  },
  render: (rules) => rules.map(renderRule).join(''),
  check: (rules) => {
    for (const { headers } of rules) for (const name of headers) checkHeaderName(name);
  },
};

function checkHeaderName(name: string): void {
  if (!/^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/.test(name))
    throw invalidRequest(`AllowedHeader "${name}" contains invalid character.`);
}

function parseRule(node: XmlNode): CorsRule {
  const list = (name: string) => node.children(name).map(({ text }) => text.trim());
  const rule: CorsRule = {
    id: node.childText('ID'),
    origins: list('AllowedOrigin'),
    methods: list('AllowedMethod'),
    headers: list('AllowedHeader'),
    exposed: list('ExposeHeader'),
    maxAgeS:
      node.children('MaxAgeSeconds').length === 0 ? undefined : wholeNumber(node, 'MaxAgeSeconds'),
  };
  for (const method of rule.methods) if (!methods.has(method)) throw unsupportedMethod(method);
  for (const word of [...rule.origins, ...rule.headers])
    if (word.split('*').length > 2)
      throw invalidRequest(
        `AllowedOrigin or AllowedHeader "${word}" can not have more than one wildcard.`,
      );
  return rule;
}

function unsupportedMethod(method: string): S3Failure {
  return invalidRequest(
    `Found unsupported HTTP method in CORS config. Unsupported method is ${method}`,
  );
}

function renderRule(rule: CorsRule): string {
  const list = (name: string, words: readonly string[]) =>
    words.map((word) => element(name, word)).join('');
  return wrap(
    'CORSRule',
    optionalElement('ID', rule.id) +
      list('AllowedHeader', rule.headers) +
      list('AllowedMethod', rule.methods) +
      list('AllowedOrigin', rule.origins) +
      list('ExposeHeader', rule.exposed) +
      optionalElement('MaxAgeSeconds', rule.maxAgeS),
  );
}

export interface CorsRequest {
  readonly origin: string;
  readonly method: string;
  /** Lower case. */
  readonly headers: readonly string[];
}

/** The first matching rule; undefined also if matching exhausts its budget. */
export function findCorsRule(
  rules: readonly CorsRule[],
  { origin, method, headers }: CorsRequest,
): CorsRule | undefined {
  const effort = new MatchBudget();
  const fits = (pattern: string, name: string) =>
    effort.spend(pattern.length + 1) && matchesGlob(pattern.toLowerCase(), name, effort);
  return rules.find(
    (rule) =>
      rule.methods.includes(method) &&
      rule.origins.some((pattern) => matchesGlob(pattern, origin, effort)) &&
      headers.every((name) => rule.headers.some((pattern) => fits(pattern, name))),
  );
}

export function corsHeaders(rule: CorsRule, question: CorsRequest): Record<string, string> {
  const isAnyone = rule.origins.includes('*');
  return {
    'access-control-allow-origin': isAnyone ? '*' : question.origin,
    'access-control-allow-methods': rule.methods.join(', '),
    ...(isAnyone ? {} : { 'access-control-allow-credentials': 'true' }),
    ...(question.headers.length === 0
      ? {}
      : { 'access-control-allow-headers': question.headers.join(', ') }),
    ...(rule.exposed.length === 0
      ? {}
      : { 'access-control-expose-headers': rule.exposed.join(', ') }),
    ...(rule.maxAgeS === undefined ? {} : { 'access-control-max-age': String(rule.maxAgeS) }),
    vary: 'Origin, Access-Control-Request-Headers, Access-Control-Request-Method',
  };
}
