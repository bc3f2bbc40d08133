/** How to log in to a server. */

import { keyPairs, type Server } from '../../api/compute.ts';
import { type Image, images } from '../../api/images.ts';
import { admits, securityGroups } from '../../api/network.ts';
import { hasOutsideAccess } from '../../api/server-access.ts';
import { operands } from '../../command-arguments.ts';
import { type Line, lineText } from '../../components/command.tsx';
import { CodeBlock } from '../../components/copy.tsx';
import { Card } from '../../components/layout.tsx';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';

/** The server's property that names its user, as for `pileus server ssh`. */
export const userProperty = 'pileus-user';

/** The cloud images of these distributions name their user after themselves. */
const namesakes = /^(debian|ubuntu|fedora|centos|rocky|almalinux|arch|alpine)$/;

export const userOf = (image: Image | undefined): string | undefined =>
  image?.os_admin_user ?? namesakes.exec(image?.os_distro ?? '')?.[0];

export function Login({ server }: { readonly server: Server }) {
  const { image, key_name: key, metadata } = server;
  const source = useCollection(images)?.find(({ id }) => image !== '' && id === image.id);
  const pair = useCollection(keyPairs)?.find(({ name }) => name === key);
  const [isOpen] = useLoaded('outside access', hasOutsideAccess, 60_000);
  const groups = useCollection(securityGroups)?.filter(({ name }) =>
    server.security_groups?.some((one) => one.name === name),
  );
  const rules = groups?.flatMap((group) => group.security_group_rules) ?? [];
  // A port without security has no groups, and is open.
  const isClosed =
    groups !== undefined && groups.length > 0 && !rules.some((rule) => admits(rule, 22));
  const addresses = Object.values(server.addresses).flat();
  const floating = addresses.find((one) => one['OS-EXT-IPS:type'] === 'floating');
  const address = (floating ?? addresses[0])?.addr;
  if (address === undefined) return null;
  const target = operands(`${metadata[userProperty] ?? userOf(source) ?? 'root'}@${address}`);
  const isDownloaded = pair?.public_key.includes(' Generated-by-') === true;
  const file = `./${key}.pem`;
  const lines: readonly Line[] = isDownloaded
    ? [
        ['chmod', '600', file],
        ['ssh', '-i', file, ...target],
      ]
    : /^pileus-[0-9a-f]{12}$/.test(key ?? '')
      ? [['pileus', 'server', 'ssh', ...operands(server.name)]]
      : [['ssh', ...target]];
  const notes = [
    isDownloaded && p.server.keyFolder,
    key === null && p.server.withoutKey,
    floating === undefined && p.server.withoutAddress,
    isOpen === false && p.server.confined,
  ];
  return (
    <Card title={p.server.login}>
      {floating && isClosed && <p class="notice">{p.server.sshClosed}</p>}
      <CodeBlock text={lines.map(lineText).join(' && ')} />
      {notes.some(Boolean) && <small>{notes.filter(Boolean).join(' ')}</small>}
    </Card>
  );
}
