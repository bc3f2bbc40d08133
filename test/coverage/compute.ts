/** API coverage of Nova 2.1 to 2.93, from the route table and the server actions. */
import type { Route } from '#core/api';
import type { ComputeCaller } from '../../compute-hooks/caller.ts';
import { serverActions } from '../../compute-hooks/resources/actions/index.ts';
import { unimplementedApis } from '../../compute-hooks/resources/older/unimplemented.ts';

const notes: Readonly<Record<string, string>> = {
  'os-resetState': '`active` recomputes the status; `error` persists until then',
  createImage: 'for a server that boots from a volume, captures that volume',
  changePassword: 'by the guest agent; 409 where none runs',
  'os-migrateLive': 'disks are shared: `block_migration` is refused (400)',
  rebuild: '`preserve_ephemeral` (400) and `trusted_image_certificates` (501) are refused',
  'os-getRDPConsole': '400: consoles are VNC and serial',
  'os-getSPICEConsole': '400: consoles are VNC and serial',
};

/** Upstream operations without a route here. */
const refusals: readonly (readonly [operation: string, state: string, note: string])[] = [
  ['POST /servers with trusted_image_certificates', 'refused', '501'],
  [
    '/os-fixed-ips, /os-floating-ips-bulk, /os-floating-ip-dns',
    'missing',
    'removed upstream since 2.36',
  ],
  ['/os-agents, /os-cells', 'missing', 'removed upstream since 2.83 and 2.54'],
];

export function computeRows(routes: readonly Route<ComputeCaller>[]): string[][] {
  const prefix = '/v2.1';
  const missing = new Map(unimplementedApis.map(([what, path]) => [path, what]));
  const rows: string[][] = [];
  for (const { method, path, policy } of routes) {
    if (!path.startsWith(prefix)) continue;
    const short = path.slice(prefix.length) || '/';
    const operation = `${method} ${short}`;
    const what = missing.get(short);
    if (what !== undefined) rows.push([`\`${operation}\``, 'refused', `501: ${what}`]);
    else if (operation === 'POST /servers/:server_id/action') rows.push(...actionRows(operation));
    else rows.push([`\`${operation}\``, 'works', `\`${policy}\``]);
  }
  for (const [operation, state, note] of refusals) rows.push([`\`${operation}\``, state, note]);
  return rows.sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}

const actionRows = (operation: string): string[][] =>
  Object.keys(serverActions).map((name) => {
    const note = notes[name] ?? '';
    return [`\`${operation}\` ${name}`, note.startsWith('400') ? 'refused' : 'works', note];
  });
