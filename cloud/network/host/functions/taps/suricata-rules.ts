/** Built-in signatures and a project's own signatures, in Suricata's rule language. */
import { type DetectorSpec, severities } from './shapes.ts';

type Severity = (typeof severities)[number];

const { raw } = String;
const http = 'http any any -> any any';
const tcp = (ports = 'any'): string => `tcp any any -> any ${ports}`;
const request = (buffer: string, pattern: string): string =>
  `flow:to_server; http.${buffer}; pcre:"/${pattern}/i";`;
const repeated = (count: number, seconds: number, by = 'by_src'): string =>
  `threshold:type both, track ${by}, count ${count}, seconds ${seconds};`;
const jndi = raw`\$\{(jndi:|\$\{(lower|upper|env|:):)`;

/** Alarms refer to the IDs, so they are never reused. */
const builtIn: readonly (readonly [
  id: number,
  Severity,
  name: string,
  header: string,
  options: string,
])[] = [
  [1, 'low', 'Detector test', http, request('uri', 'pileus-ids-test')],
  [2, 'high', 'Path traversal', http, request('uri.raw', raw`((\.|%2e){2}(\/|%2f|%5c|\x5c)){2}`)],
  [
    3,
    'high',
    'SQL injection',
    http,
    request('uri', raw`union[\s+]+(all[\s+]+)?select|'[\s+]*or[\s+]+'?\w+'?=|\b(pg_)?sleep\(\d`),
  ],
  [4, 'medium', 'Cross-site scripting', http, request('uri', raw`<script|\bonerror=|javascript:`)],
  [
    5,
    'high',
    'Shell command injection',
    http,
    request('uri', raw`([\x3b\x60|]|\$\()[\s+]*(wget|curl|cat|nc|bash|sh)[\s+]`),
  ],
  [6, 'high', 'Log4Shell in a URL (CVE-2021-44228)', http, request('uri', jndi)],
  [7, 'high', 'Log4Shell in a header (CVE-2021-44228)', http, request('header', jndi)],
  [8, 'high', 'Shellshock (CVE-2014-6271)', http, request('header', raw`: \(\) \{`)],
  [
    9,
    'medium',
    'Request for a sensitive file',
    http,
    request('uri', raw`\/(etc\/(passwd|shadow)|\.env\b|\.git\/|\.aws\/|\.ssh\/)`),
  ],
  [
    10,
    'medium',
    'Vulnerability scanner',
    http,
    request('user_agent', 'sqlmap|nikto|nmap|masscan|nuclei|gobuster|wpscan|zgrab'),
  ],
  [11, 'high', 'Output of a root shell', tcp(), 'content:"uid=0(root)";'],
  [12, 'high', 'Password file in transit', tcp(), 'content:"root:x:0:0:";'],
  [
    13,
    'high',
    'Private key in clear text',
    tcp(),
    'content:"-----BEGIN "; content:"PRIVATE KEY-----"; within:30;',
  ],
  [14, 'high', 'Cryptocurrency mining', tcp(), 'content:"|22|mining.subscribe|22|";'],
  [
    15,
    'medium',
    'Repeated SSH or RDP connections',
    tcp('[22,3389]'),
    `flags:S,CE; ${repeated(20, 60)}`,
  ],
  [
    16,
    'medium',
    'Port scan (many refused connections)',
    tcp(),
    `flags:RA; seq:0; ${repeated(30, 10, 'by_dst')}`,
  ],
  [17, 'medium', 'Mass mailing', tcp('25'), `flags:S,CE; ${repeated(50, 60)}`],
];

const ruleOf = ([id, severity, name, header, options]: (typeof builtIn)[number]): string =>
  `alert ${header} (msg:"${name}"; ${options} priority:${severities.indexOf(severity) + 1}; sid:${id};)\n`;

export function rulesOf({ hasDefaults, signatures }: DetectorSpec): string {
  const own = signatures.map(({ id, severity, protocol, port, contentHex }) => {
    const buffer = protocol === 'http' ? 'http.uri; ' : '';
    const content = contentHex === '' ? '' : `${buffer}content:"|${contentHex}|";`;
    return ruleOf([
      id,
      severity,
      'Custom signature',
      `${protocol} any any -> any ${port ?? 'any'}`,
      content,
    ]);
  });
  return [...(hasDefaults ? builtIn.map(ruleOf) : []), ...own].join('');
}
