/** The form for a new server. Only the name is required. */

import {
  createKeyPair,
  createServer,
  type Flavor,
  flavors,
  generateKeyPair,
  keyPairs,
} from '../../api/compute.ts';
import { type Image, images } from '../../api/images.ts';
import { networks, securityGroups } from '../../api/network.ts';
import {
  automaticName,
  awaitsAddress,
  ensureAutomaticNetwork,
  ensureSshGroup,
  finishServers,
  routedNetworks,
  sshGroupAmong,
} from '../../api/server-access.ts';
import { currentSession, sessionIdOf } from '../../api/session.ts';
import type { Priced } from '../../api/usage/costs.ts';
import { operands, option, optional } from '../../command-arguments.ts';
import { Commands } from '../../components/command.tsx';
import { Checkbox, Choice, Field, optionsOf, Select, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Price } from '../../components/price.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { SizeField } from '../../components/size-field.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';
import { queryParam } from '../../routes.ts';
import { sizeIn } from '../../sizes.ts';
import { userOf, userProperty } from './login.tsx';
import { useNetworkChoices } from './network-choices.ts';
import { serverKinds, takesFlavor, takesImage } from './server-kinds.ts';
import { flavorText } from './server-state.tsx';

/** Choices that cannot be the name of a key pair. */
const importKey = '+';
const generateKey = '*';

const createTopology = 'openstack network auto allocated topology create --or-show'.split(' ');
const createSshGroup = (name: string) =>
  [
    `openstack security group create ${name}`,
    `openstack security group rule create --protocol tcp --dst-port 22 ${name}`,
  ].map((line) => line.split(' '));

export function NewServer() {
  // An administrator sees the images of every tenant, and must not boot a tenant's image by
  // default.
  const isForeign = ({ owner, visibility }: Image) =>
    visibility !== 'public' && owner !== currentSession.value?.project?.id;
  // A snapshot has the data and the keys of its server, so it is not a default either.
  const rank = (one: Image) => 2 * Number(isForeign(one)) + Number(isSnapshot(one));
  const active = useCollection(images)
    ?.filter(({ status, size }) => status === 'active' && size !== 0)
    .sort((a, b) => rank(a) - rank(b));
  const kinds = useCollection(serverKinds) ?? [];
  const requested = active?.filter(({ id }) => [id, ''].includes(queryParam('image')));
  const [chosen, bindKind] = useFields({
    kind:
      (kinds.find((one) => requested?.some((image) => takesImage(one, image))) ?? kinds[0])?.id ??
      '',
  });
  const kind = kinds.find(({ id }) => id === chosen.kind);
  const ready = active?.filter((image) => !kind || takesImage(kind, image));
  const sizes = useCollection(flavors)?.filter((one) => !kind || takesFlavor(kind, one)) ?? [];
  const bootsVolume = kind?.capabilities.includes('bootFromVolume') !== false;
  const nets = useNetworkChoices();
  const keys = useCollection(keyPairs);
  const groups = useCollection(securityGroups) ?? [];
  const [values, bind] = useFields({
    name: queryParam('again'),
    image: (ready?.find(({ id }) => id === queryParam('image')) ?? ready?.[0])?.id ?? '',
    flavor: sizes.find(({ name }) => name === queryParam('size'))?.id ?? '',
    network: nets?.[0]?.id ?? '',
    key: keys?.[0]?.name ?? generateKey,
    allowsSsh: true,
    publicKey: '',
    count: '1',
    bootSize: '',
    securityGroup: '',
    userData: '',
  });
  const { key, publicKey, count } = values;
  const image = ready?.find(({ id }) => id === among(ready, values.image));
  const network = nets?.find(({ id }) => id === among(nets, values.network));
  // The API answers with only one of several servers, and a chosen group must not be widened.
  const offersSsh = network?.pool !== undefined && count === '1' && values.securityGroup === '';
  const pool = offersSsh && values.allowsSsh ? network.pool : undefined;
  const user = userOf(image);
  const ssh = sshGroupAmong(groups);
  const spec = {
    ...values,
    image: image?.id ?? '',
    flavor: among(sizes, values.flavor || sizes.find((one) => image && holds(one, image))?.id),
    network: network?.id ?? '',
    securityGroups: pool ? ['default', ssh.name] : [values.securityGroup].filter(Boolean),
    // A server that boots from a volume has no image to name its user.
    metadata: user && values.bootSize ? { [userProperty]: user } : {},
    tags: pool ? [awaitsAddress] : [],
    bootGib: bootsVolume && values.bootSize ? String(sizeIn('GiB', values.bootSize)) : '',
    // The image selects a container, and the flavor bare metal.
    hypervisorTypes: kinds.some(({ driver }) => driver === 'libvirt')
      ? [...new Set(chosen.kind.split(' '))]
      : [],
    key:
      key === importKey
        ? keyNameIn(publicKey)
        : key === generateKey
          ? `${values.name.replace(/[^\w-]/g, '-')}-key`
          : key,
  };
  const flavor = sizes.find(({ id }) => id === spec.flavor);
  const nameIn = (all: readonly Named[] | undefined, id: string) =>
    all?.find((one) => one.id === id)?.name || id;
  const submit = async () => {
    if (key === importKey) await createKeyPair(spec.key, publicKey.trim());
    if (key === generateKey) await generateKeyPair(spec.key);
    // If the server is refused, the next attempt uses the key pair that exists now.
    bind('key').set(spec.key);
    const id = spec.network === automaticName ? await ensureAutomaticNetwork() : spec.network;
    const names = pool ? ['default', await ensureSshGroup()] : spec.securityGroups;
    const { server } = await createServer({ ...spec, securityGroups: names, network: id });
    // The server exists, so a failure from here on must not invite a second attempt.
    finishServers([{ id: server.id, tags: spec.tags, user_id: sessionIdOf('user') }]);
  };
  return (
    <FormDialog
      title={w.forms.server}
      submit={submit}
      disabled={!(spec.image && spec.flavor && spec.network && keys)}
      errors={key === importKey ? { publicKey: ['public_key'] } : {}}
    >
      {[serverKinds, images, flavors, networks, routedNetworks, keyPairs].map((of, at) => (
        <LoadProblem key={at} of={of} />
      ))}
      <Field label={w.name} hint={p.hints.serverName} {...bind('name')} focus required />
      {kinds.length > 1 && (
        <Choice
          label={p.servers.kind}
          options={kinds.map(({ id, driver, types }) => ({
            id,
            name:
              driver === 'container'
                ? p.servers.container
                : driver === 'baremetal'
                  ? p.servers.bareMetal
                  : p.servers.virtualMachine,
            detail: driver === 'libvirt' ? `libvirt, ${types[0]}` : undefined,
          }))}
          {...bindKind('kind')}
        />
      )}
      <Choice
        label={p.servers.image}
        options={
          ready?.map((one) => ({
            ...one,
            detail: isSnapshot(one) ? p.servers.snapshot : undefined,
          })) ?? []
        }
        {...bind('image')}
        value={spec.image}
      />
      {ready?.length === 0 && (
        <p class="notice">
          {p.servers.noImages} <a href="/images">{w.nav.images}</a>
        </p>
      )}
      <Choice
        label={p.servers.size}
        options={sizes.map((one) => ({ ...one, detail: flavorText(one) }))}
        {...bind('flavor')}
        value={spec.flavor}
      />
      <Choice
        label={p.servers.network}
        options={nets ?? []}
        {...bind('network')}
        value={spec.network}
      />
      {offersSsh && <Checkbox label={p.servers.allowSsh} {...bind('allowsSsh')} />}
      {nets?.length === 0 && <p class="notice">{p.servers.noNetworks}</p>}
      <Choice
        label={p.servers.key}
        options={[
          ...(keys ?? []),
          ...optionsOf({
            '': p.servers.noKey,
            [importKey]: p.servers.newKey,
            [generateKey]: p.servers.generateKey,
          }),
        ]}
        {...bind('key')}
      />
      {key === importKey && (
        <Field
          label={p.servers.publicKey}
          hint={p.servers.publicKeyHint}
          {...bind('publicKey')}
          rows={3}
          required
        />
      )}
      <details>
        <summary>{p.servers.advanced}</summary>
        <Field
          label={p.servers.count}
          hint={p.hints.count}
          type="number"
          min={1}
          {...bind('count')}
          required
        />
        <Select
          label={p.networks.securityGroup}
          hint={p.hints.securityGroup}
          options={[
            { id: '', name: 'default' },
            ...groups.filter(({ name }) => name !== 'default'),
          ]}
          {...bind('securityGroup')}
        />
        {bootsVolume && (
          <SizeField
            label={p.servers.bootVolume}
            hint={p.servers.bootVolumeHint}
            step="GiB"
            min={1}
            {...bind('bootSize')}
          />
        )}
        <Field
          label={p.servers.userData}
          hint={p.hints.userData}
          placeholder="#cloud-config"
          {...bind('userData')}
          rows={6}
          isCode
        />
      </details>
      <Commands
        lines={[
          ...(spec.network === automaticName ? [createTopology] : []),
          ...(pool && !ssh.exists ? createSshGroup(ssh.name) : []),
          [
            'openstack',
            'server',
            'create',
            ...option('--image', nameIn(ready, spec.image)),
            ...option('--flavor', nameIn(sizes, spec.flavor)),
            ...option('--network', nameIn(networks.items.value, spec.network)),
            ...spec.hypervisorTypes.flatMap((type) => option('--hint', `hypervisor_type=${type}`)),
            ...optional('--key-name', spec.key),
            ...spec.securityGroups.flatMap((name) =>
              option('--security-group', groups.find((one) => one.name === name)?.id ?? name),
            ),
            ...optional('--boot-from-volume', spec.bootGib),
            ...optional('--user-data', spec.userData && 'user-data.txt'),
            ...(count === '1' ? [] : ['--min', count, '--max', count]),
            '--wait',
            ...operands(spec.name || 'NAME'),
          ],
          ...(pool
            ? [
                [
                  'openstack',
                  'floating',
                  'ip',
                  'create',
                  ...operands(nameIn(networks.items.value, pool)),
                ],
                [
                  'openstack',
                  'server',
                  'add',
                  'floating',
                  'ip',
                  ...operands(spec.name || 'NAME', 'ADDRESS'),
                ],
              ]
            : []),
        ]}
        send={() => createServer(spec)}
      />
      {/* The estimate is for one server with the flavor's own disk. */}
      <Price
        of={
          flavor && count === '1' && spec.bootGib === ''
            ? [priced(flavor), ...pricedAddress(pool)]
            : []
        }
      />
    </FormDialog>
  );
}

const isSnapshot = ({ instance_uuid }: Image): boolean => instance_uuid !== undefined;

/** Falls back to the first option if the choice does not fit this kind of server. */
const among = (all: readonly Named[] | undefined, id: string | undefined): string =>
  (all?.find((one) => one.id === id) ?? all?.[0])?.id ?? '';

/** A flavor without a disk size takes the image's size. */
const holds = ({ ram, disk }: Flavor, image: Image): boolean =>
  ram >= image.min_ram &&
  (disk === 0 || disk >= Math.max(image.min_disk, (image.virtual_size ?? 0) / 2 ** 30));

const pricedAddress = (network: string | undefined): Priced[] =>
  network === undefined ? [] : [{ kind: 'floating-ip', facts: { network } }];

const priced = ({ name: flavor, vcpus, ram, disk }: Flavor): Priced => ({
  kind: 'server',
  facts: { flavor, vcpus, memory_mib: ram, disk_gib: disk, ephemeral_gib: 0, state: 'running' },
});

/** Derives a name from the public key's comment, with only the characters that the API accepts. */
function keyNameIn(publicKey: string): string {
  const [, , ...comment] = publicKey.trim().split(/\s+/);
  return comment.join(' ').replace(/[^\w .@-]/g, '-') || 'key';
}
