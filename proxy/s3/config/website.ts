/** A bucket's website configuration: index and error documents, redirects and routing rules. */

import { invalidArgument, invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import { xmlSchemas } from '../xml/documents.ts';
import type { XmlNode } from '../xml/parse.ts';
import { malformedXml, shortened } from '../xml/schema.ts';
import { element, optionalElement, wrap } from '../xml/write.ts';
import type { BucketDocument } from './bucket-document.ts';
import { requiredText } from './document-fields.ts';

export interface Website {
  readonly indexSuffix: string | undefined;
  readonly errorKey: string | undefined;
  readonly redirectAll:
    | { readonly host: string; readonly protocol: string | undefined }
    | undefined;
  readonly rules: readonly RoutingRule[];
}

export interface RoutingRule {
  readonly prefix: string | undefined;
  readonly errorCode: number | undefined;
  readonly protocol: string | undefined;
  readonly host: string | undefined;
  readonly replacePrefix: string | undefined;
  readonly replaceKey: string | undefined;
  /** Undefined if the rule omitted it, which means 301. */
  readonly code: number | undefined;
}

const rulesMax = 50;

export const websiteDocument: BucketDocument<Website> = {
  field: 's3-website',
  schema: xmlSchemas.website,
  absent: { error: 'NoSuchWebsiteConfiguration' },
  parse: parseWebsite,
  render: renderWebsite,
};

function parseWebsite(root: XmlNode): Website {
  const all = root.child('RedirectAllRequestsTo');
  if (all !== undefined) {
    const others = ['IndexDocument', 'ErrorDocument', 'RoutingRules'];
    if (others.some((name) => root.children(name).length > 0))
      throw malformedXml('RedirectAllRequestsTo cannot be combined with other elements');
    return {
      indexSuffix: undefined,
      errorKey: undefined,
      redirectAll: { host: requiredText(all, 'HostName'), protocol: protocolOf(all) },
      rules: [],
    };
  }
  const index = root.child('IndexDocument');
  if (index === undefined)
    throw new S3Failure('InvalidArgument', {
      message:
        'A value for IndexDocument Suffix must be provided if RedirectAllRequestsTo is empty',
      details: { ArgumentName: 'IndexDocument', ArgumentValue: 'null' },
    });
  const suffix = index.childText('Suffix')?.trim() ?? '';
  if (suffix === '' || suffix.includes('/'))
    throw new S3Failure('InvalidArgument', {
      message: 'The IndexDocument Suffix is not well formed',
      details: { ArgumentName: 'IndexDocument', ArgumentValue: suffix },
    });
  const rules = (root.child('RoutingRules')?.children('RoutingRule') ?? []).map(parseRule);
  if (rules.length > rulesMax)
    throw invalidRequest(
      `${rules.length} routing rules provided, the number of routing rules in a website configuration is limited to ${rulesMax}.`,
    );
  const errorKey = root.child('ErrorDocument')?.childText('Key');
  if (errorKey === '')
    throw invalidArgument('ErrorDocument', '', 'The ErrorDocument Key is not well formed');
  return {
    indexSuffix: suffix,
    errorKey,
    redirectAll: undefined,
    rules,
  };
}

function protocolOf(node: XmlNode): string | undefined {
  const text = node.childText('Protocol')?.trim();
  if (text === undefined || text === '') return undefined;
  if (text === 'http' || text === 'https') return text;
  throw invalidRequest(
    'Invalid protocol, protocol can be http or https. If not defined the protocol will be selected automatically.',
  );
}

const redirectCodes: ReadonlySet<number> = new Set([301, 302, 303, 304, 305, 307, 308]);

function isErrorCode(code: number): boolean {
  return (code >= 400 && code <= 417) || (code >= 500 && code <= 505);
}

function parseRule(node: XmlNode): RoutingRule {
  const condition = node.child('Condition');
  const redirect = node.child('Redirect');
  if (redirect === undefined || isBare(redirect, ofRedirect))
    throw malformedXml('Redirect is empty');
  if (condition !== undefined && isBare(condition, ofCondition))
    throw malformedXml('Condition is empty');
  const errorCode = numberOf(condition?.childText('HttpErrorCodeReturnedEquals'));
  const code = numberOf(redirect.childText('HttpRedirectCode'));
  if (code !== undefined && !redirectCodes.has(code))
    throw invalidRequest(
      `The provided HTTP redirect code (${code}) is not valid. Valid codes are 3XX except 300.`,
    );
  if (errorCode !== undefined && !isErrorCode(errorCode))
    throw invalidRequest(
      `The provided HTTP error code (${errorCode}) is not valid. Valid codes are 4XX or 5XX.`,
    );
  const replacePrefix = redirect.childText('ReplaceKeyPrefixWith');
  const replaceKey = redirect.childText('ReplaceKeyWith');
  if (replacePrefix !== undefined && replaceKey !== undefined)
    throw invalidRequest('You can only define ReplaceKeyPrefix or ReplaceKey but not both.');
  return {
    prefix: condition?.childText('KeyPrefixEquals'),
    errorCode,
    protocol: protocolOf(redirect),
    host: redirect.childText('HostName'),
    replacePrefix,
    replaceKey,
    code,
  };
}

const ofCondition = ['KeyPrefixEquals', 'HttpErrorCodeReturnedEquals'];
const ofRedirect = [
  ...['HostName', 'HttpRedirectCode', 'Protocol', 'ReplaceKeyPrefixWith', 'ReplaceKeyWith'],
];

function isBare(node: XmlNode, names: readonly string[]): boolean {
  return !names.some((name) => node.children(name).length > 0);
}

function numberOf(text: string | undefined): number | undefined {
  if (text === undefined || text.trim() === '') return undefined;
  if (!/^\d{3}$/.test(text.trim()))
    throw malformedXml(`"${shortened(text)}" is not an HTTP status code`);
  return Number(text);
}

function renderWebsite({ indexSuffix, errorKey, redirectAll, rules }: Website): string {
  if (redirectAll !== undefined)
    return wrap(
      'RedirectAllRequestsTo',
      element('HostName', redirectAll.host) + optionalElement('Protocol', redirectAll.protocol),
    );
  const error = errorKey === undefined ? '' : wrap('ErrorDocument', element('Key', errorKey));
  const routing = rules.length === 0 ? '' : wrap('RoutingRules', rules.map(renderRule).join(''));
  return wrap('IndexDocument', element('Suffix', indexSuffix ?? '')) + error + routing;
}

function renderRule(rule: RoutingRule): string {
  const condition =
    optionalElement('KeyPrefixEquals', rule.prefix) +
    optionalElement('HttpErrorCodeReturnedEquals', rule.errorCode);
  const redirect =
    optionalElement('Protocol', rule.protocol) +
    optionalElement('HostName', rule.host) +
    optionalElement('ReplaceKeyPrefixWith', rule.replacePrefix) +
    optionalElement('ReplaceKeyWith', rule.replaceKey) +
    optionalElement('HttpRedirectCode', rule.code);
  return wrap(
    'RoutingRule',
    (condition === '' ? '' : wrap('Condition', condition)) + wrap('Redirect', redirect),
  );
}
