/** Renders a balancer's listeners as HAProxy's configuration. Pure. */
import { versionOf } from '#cloud/network';
import { insertedHeaders } from '../model/attributes.ts';
import {
  isEnabled,
  isHttpListener,
  type Listener,
  type Policy,
  type Rule,
  type Tree,
} from '../model/tree.ts';
import { backend, pingFiles } from './haproxy-backends.ts';
import {
  backendName,
  type ConfigPart,
  escapeLogFormat,
  escapeWord,
  fetchArgument,
  line,
  pemFile,
  section,
  tlsOptions,
} from './haproxy-syntax.ts';

const defaults = section('defaults', [
  'retries 3',
  'option redispatch 1',
  'option contstats',
  'load-server-state-from-file global',
]);

export function proxyFiles(tree: Tree, listeners: readonly Listener[]): Record<string, string> {
  const served = listeners.filter((one) => one.protocol !== 'UDP');
  const pings = tree.all('healthmonitor').some(({ type }) => type === 'PING');
  const sections = [
    pings && section('global', ['external-check', 'insecure-fork-wanted']),
    defaults,
    ...served.map((listener) => frontend(tree, listener)),
    // HAProxy does not start without a listener.
    served.length === 0 && section('frontend none', ['bind abns@none', 'timeout client 1s']),
    ...listeners.flatMap((listener) =>
      tree.poolsOf(listener).map((pool) => backend(tree, listener, pool)),
    ),
  ];
  const lists = served
    .filter((one) => one.protocol === 'TERMINATED_HTTPS')
    .map((one) => {
      const references = new Set(
        [one.default_tls_container_ref ?? [], one.sni_container_refs].flat(),
      );
      return [
        `${one.id}.list`,
        [...references].map((each) => `${pemFile(tree, 'identity', each)}\n`).join(''),
      ];
    });
  return {
    'proxies.cfg': sections.filter(Boolean).join('\n'),
    ...Object.fromEntries(lists),
    ...(pings && pingFiles(tree)),
  };
}

function frontend(tree: Tree, listener: Listener): string {
  const { vip_address: vip, isVipOnProxy } = tree.balancer;
  const { allowed_cidrs, connection_limit, default_pool_id, timeout_tcp_inspect } = listener;
  const family = `ipv${versionOf(vip)}`;
  return section(`frontend ${listener.id}`, [
    // Binding to the device also keeps replies on it, where OVN translates them.
    line(`bind ${family}@:${listener.protocol_port} interface vip`, ...termination(tree, listener)),
    `timeout client ${listener.timeout_client_data}`,
    connection_limit > 0 && `maxconn ${connection_limit}`,
    connection_limit === 0 && 'tcp-request connection reject',
    ...(allowed_cidrs ?? []).map((cidr) => `acl allowed src ${cidr}`),
    allowed_cidrs && 'tcp-request connection reject unless allowed',
    // The PROXY protocol names the address that the client used.
    isVipOnProxy
      ? `tcp-request connection reject unless { dst ${vip} }`
      : `tcp-request connection set-dst ${family}(${vip})`,
    timeout_tcp_inspect > 0 && `tcp-request inspect-delay ${timeout_tcp_inspect}`,
    ...(isHttpListener(listener) ? httpLines(tree, listener) : []),
    default_pool_id && `default_backend ${backendName(listener, default_pool_id)}`,
  ]);
}

function termination(tree: Tree, listener: Listener): ConfigPart[] {
  if (listener.protocol !== 'TERMINATED_HTTPS') return [];
  const { client_ca_tls_container_ref: caRef, client_crl_container_ref: revocations } = listener;
  const verify = { NONE: 'none', OPTIONAL: 'optional', MANDATORY: 'required' };
  return [
    tlsOptions(listener),
    `crt-list ${listener.id}.list alpn ${listener.alpn_protocols?.join()}`,
    caRef &&
      `ca-file ${pemFile(tree, 'authority', caRef)} verify ${verify[listener.client_authentication]}`,
    revocations && `crl-file ${pemFile(tree, 'revocations', revocations)}`,
  ];
}

/** As in Octavia: rejections, then redirects, then pools, each in the order of position. */
const precedence = { REJECT: 0, REDIRECT_TO_URL: 1, REDIRECT_PREFIX: 1, REDIRECT_TO_POOL: 2 };

function httpLines(tree: Tree, listener: Listener): ConfigPart[] {
  const headers = Object.entries(insertedHeaders).filter(
    ([name]) => listener.insert_headers[name]?.toLowerCase() === 'true',
  );
  const policies = tree
    .policiesOf(listener)
    .filter(isEnabled)
    .sort((one, other) => precedence[one.action] - precedence[other.action]);
  const hsts = [
    `max-age=${listener.hsts_max_age}`,
    listener.hsts_include_subdomains && 'includeSubDomains',
    listener.hsts_preload && 'preload',
  ];
  return [
    'mode http',
    // A reload must not close a kept-alive connection on which a request may be under way.
    'option idle-close-on-response',
    ...headers.map(
      ([name, value]) =>
        `http-request ${name === 'X-Forwarded-For' ? 'add' : 'set'}-header ${name} ${value}`,
    ),
    listener.hsts_max_age !== null &&
      `http-after-response set-header Strict-Transport-Security "${hsts.filter(Boolean).join('; ')}"`,
    ...policies.flatMap((policy) => {
      const rules = tree.rulesOf(policy).filter(isEnabled);
      if (rules.length === 0) return [];
      const conditions = rules.map(({ id, invert }) => (invert ? `!${id}` : id));
      return [
        ...rules.map((rule) => `acl ${rule.id} ${criterion(rule)}`),
        line(action(listener, policy), 'if', ...conditions),
      ];
    }),
  ];
}

function action(listener: Listener, policy: Policy): string {
  const redirect = `http-request redirect code ${policy.redirect_http_code}`;
  if (policy.redirect_pool_id)
    return `use_backend ${backendName(listener, policy.redirect_pool_id)}`;
  if (policy.redirect_url) return `${redirect} location ${escapeLogFormat(policy.redirect_url)}`;
  if (policy.redirect_prefix)
    return `${redirect} prefix ${escapeLogFormat(policy.redirect_prefix.replace(/\/$/, ''))}`;
  return 'http-request deny';
}

const methods = {
  EQUAL_TO: 'str',
  STARTS_WITH: 'beg',
  ENDS_WITH: 'end',
  CONTAINS: 'sub',
  REGEX: 'reg',
};

function criterion({ type, compare_type, key, value }: Rule): string {
  const match = `-m ${methods[compare_type]} -- ${escapeWord(value)}`;
  switch (type) {
    case 'HOST_NAME':
      // Without the port, unless the rule has one.
      return `req.hdr(host)${/:\d/.test(value) ? '' : ',field(1,:)'} -i ${match}`;
    case 'PATH':
      return `path ${match}`;
    case 'FILE_TYPE':
      return compare_type === 'REGEX'
        ? `path ${match}`
        : `path -m end -- ${escapeWord(value.replace(/^\.?/, '.'))}`;
    case 'HEADER':
      // `hdr` splits a header at commas.
      return `req.${value.includes(',') ? 'fhdr' : 'hdr'}(${fetchArgument(key)}) ${match}`;
    case 'COOKIE':
      return `req.cook(${fetchArgument(key)}) ${match}`;
    case 'SSL_CONN_HAS_CERT':
      return 'ssl_c_used';
    case 'SSL_VERIFY_RESULT':
      return `ssl_c_verify eq ${Number(value)}`;
    case 'SSL_DN_FIELD':
      return `ssl_c_s_dn(${fetchArgument(key)}) ${match}`;
  }
}
