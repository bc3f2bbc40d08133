/** The attributes of each resource, divided into immutable and updatable ones. */
import {
  address,
  cidr,
  type Field,
  flag,
  integer,
  listOf,
  matching,
  nullable,
  object,
  oneOf,
  readAll,
  readChanges,
  text,
  uuid,
  withDefault,
} from './fields.ts';

export const tlsVersions = ['SSLv3', 'TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'] as const;
export const providerName = oneOf('octavia', 'ovn', 'amphora', 'amphorav2');

export const defaultTimeouts = {
  timeout_client_data: 50_000,
  timeout_member_connect: 5_000,
  timeout_member_data: 50_000,
  timeout_tcp_inspect: 0,
} as const;

/** The headers that a listener can insert, with their values in HAProxy's log format. */
export const insertedHeaders: Readonly<Record<string, string>> = {
  'X-Forwarded-For': '%[src]',
  'X-Forwarded-Port': '%[dst_port]',
  'X-Forwarded-Proto': '%[ssl_fc,iif(https,http)]',
  'X-SSL-Client-Verify': '%[ssl_c_verify]',
  'X-SSL-Client-Has-Cert': '%[ssl_c_used]',
  'X-SSL-Client-DN': '%{+Q}[ssl_c_s_dn]',
  'X-SSL-Client-CN': '%{+Q}[ssl_c_s_dn(cn)]',
  'X-SSL-Issuer': '%{+Q}[ssl_c_i_dn]',
  'X-SSL-Client-SHA1': '%{+Q}[ssl_c_sha1,hex]',
  'X-SSL-Client-Not-Before': '%{+Q}[ssl_c_notbefore]',
  'X-SSL-Client-Not-After': '%{+Q}[ssl_c_notafter]',
};

const int32Max = 2 ** 31 - 1;
const port = integer(1, 65_535);
const timeout = (name: keyof typeof defaultTimeouts) =>
  withDefault(integer(0, int32Max), defaultTimeouts[name]);
/** RFC 9110, section 5.6.2. */
const token = matching(/^[\w!#$%&'*+.^`|~-]+$/, 'a header or cookie name');
const url = matching(/^https?:\/\/(?![/?#])[!-~]+$/i, 'an http or https URL');
const reference = nullable(text);
const headerSwitch = matching(/^(true|false)$/i, '"true" or "false"', 5);
const headerFields = Object.fromEntries(
  Object.keys(insertedHeaders).map((name) => [name, headerSwitch]),
);

const listOrNull =
  <T>(read: Field<T>, lengthMax: number): Field<readonly T[] | null> =>
  (value, name) => {
    const list = listOf(read, lengthMax)(value, name);
    return list.length === 0 ? null : list;
  };

const switchable = { admin_state_up: flag(true), tags: listOf(text, 128) };
const named = { ...switchable, name: withDefault(text, '') };
const described = { ...named, description: withDefault(text, '') };

const tls = {
  tls_ciphers: nullable(matching(/^[\w+!:@=.-]+$/, 'an OpenSSL cipher list', 2_048)),
  tls_versions: listOrNull(oneOf(...tlsVersions), 5),
  alpn_protocols: listOrNull(oneOf('h2', 'http/1.1', 'http/1.0'), 3),
};

const persistence = {
  type: oneOf('SOURCE_IP', 'HTTP_COOKIE', 'APP_COOKIE'),
  cookie_name: nullable(token),
  persistence_timeout: nullable(integer(0, int32Max)),
  persistence_granularity: nullable(address),
};

export const mutableFields = {
  loadbalancer: { ...described, vip_qos_policy_id: nullable(uuid) },
  listener: {
    ...described,
    ...tls,
    default_pool_id: nullable(uuid),
    connection_limit: withDefault(integer(-1, int32Max), -1),
    allowed_cidrs: listOrNull(cidr, 100),
    insert_headers: withDefault(
      (value, name) => readChanges(headerFields, object(value, name)),
      {},
    ),
    timeout_client_data: timeout('timeout_client_data'),
    timeout_member_connect: timeout('timeout_member_connect'),
    timeout_member_data: timeout('timeout_member_data'),
    timeout_tcp_inspect: timeout('timeout_tcp_inspect'),
    default_tls_container_ref: reference,
    sni_container_refs: listOf(text, 50),
    client_ca_tls_container_ref: reference,
    client_crl_container_ref: reference,
    client_authentication: withDefault(oneOf('NONE', 'OPTIONAL', 'MANDATORY'), 'NONE'),
    hsts_max_age: nullable(integer(0, int32Max)),
    hsts_include_subdomains: flag(false),
    hsts_preload: flag(false),
  },
  pool: {
    ...described,
    ...tls,
    lb_algorithm: oneOf('ROUND_ROBIN', 'LEAST_CONNECTIONS', 'SOURCE_IP', 'SOURCE_IP_PORT'),
    session_persistence: nullable((value, name) => {
      const input = object(value, name);
      return Object.keys(input).length === 0 ? null : readAll(persistence, input);
    }),
    tls_enabled: flag(false),
    tls_container_ref: reference,
    ca_tls_container_ref: reference,
    crl_container_ref: reference,
  },
  member: {
    ...named,
    weight: withDefault(integer(0, 256), 1),
    backup: flag(false),
    monitor_address: nullable(address),
    monitor_port: nullable(port),
  },
  healthmonitor: {
    ...named,
    delay: integer(0, 86_400),
    timeout: integer(0, 86_400),
    max_retries: integer(1, 10),
    max_retries_down: withDefault(integer(1, 10), 3),
    http_method: nullable(
      oneOf('GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'TRACE', 'OPTIONS', 'CONNECT', 'PATCH'),
    ),
    http_version: nullable(oneOf(1, 1.1)),
    url_path: nullable(matching(/^\/[!-~]*$/, 'a URL path', 2_048)),
    expected_codes: nullable(
      matching(/^\d{3}(-\d{3}|( *, *\d{3})*)$/, 'a list or range of status codes', 64),
    ),
    domain_name: nullable(matching(/^\w[\w.-]*$/, 'a domain name')),
  },
  l7policy: {
    ...described,
    action: oneOf('REJECT', 'REDIRECT_TO_URL', 'REDIRECT_PREFIX', 'REDIRECT_TO_POOL'),
    position: withDefault(integer(1, int32Max), int32Max),
    redirect_pool_id: nullable(uuid),
    redirect_url: nullable(url),
    redirect_prefix: nullable(url),
    redirect_http_code: nullable(oneOf(301, 302, 303, 307, 308)),
  },
  l7rule: {
    ...switchable,
    type: oneOf(
      'HOST_NAME',
      'PATH',
      'FILE_TYPE',
      'HEADER',
      'COOKIE',
      'SSL_CONN_HAS_CERT',
      'SSL_VERIFY_RESULT',
      'SSL_DN_FIELD',
    ),
    compare_type: oneOf('EQUAL_TO', 'STARTS_WITH', 'ENDS_WITH', 'CONTAINS', 'REGEX'),
    key: nullable(token),
    value: matching(/^\P{Cc}+$/u, 'printable text'),
    invert: flag(false),
  },
};

export const immutableFields = {
  loadbalancer: {
    vip_network_id: nullable(uuid),
    vip_subnet_id: nullable(uuid),
    vip_port_id: nullable(uuid),
    vip_address: nullable(address),
    additional_vips: listOf(object, 16),
    provider: withDefault(providerName, 'octavia'),
    flavor_id: nullable(uuid),
    availability_zone: nullable(text),
  },
  listener: {
    protocol: oneOf('TCP', 'UDP', 'HTTP', 'HTTPS', 'TERMINATED_HTTPS', 'SCTP', 'PROMETHEUS'),
    protocol_port: port,
  },
  pool: { protocol: oneOf('TCP', 'UDP', 'HTTP', 'HTTPS', 'PROXY', 'PROXYV2', 'SCTP') },
  member: { address, protocol_port: port, subnet_id: nullable(uuid), pool_id: uuid },
  healthmonitor: {
    type: oneOf('TCP', 'HTTP', 'HTTPS', 'TLS-HELLO', 'PING', 'UDP-CONNECT', 'SCTP'),
    pool_id: uuid,
  },
  l7policy: { listener_id: uuid },
  l7rule: { l7policy_id: uuid },
};
