/** The form for a new server. Only the name is required. */

import {
  createKeyPair,
  createServer,
  type Flavor,
  flavors,
  generateKeyPair,
  keyPairs,
} from '../../api/compute.ts';
import { images } from '../../api/images.ts';
import { networks, securityGroups } from '../../api/network.ts';
import type { Priced } from '../../api/usage/costs.ts';
import { operands, option, optional } from '../../command-arguments.ts';
import { Commands } from '../../components/command.tsx';
import { Choice, Field, optionsOf, Select, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { Price } from '../../components/price.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { type Named, useCollection } from '../../live/collection.ts';
import { queryParam } from '../../routes.ts';
import { serverKinds, takesFlavor, takesImage } from './server-kinds.ts';
import { flavorText } from './server-state.tsx';

/** Choices that cannot be the name of a key pair. */
const importKey = '+';
const generateKey = '*';

export function NewServer() {
  const active = useCollection(images)?.filter(({ status }) => status === 'active');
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
  const nets = useCollection(networks)?.filter(({ subnets }) => subnets.length > 0);
  const keys = useCollection(keyPairs) ?? [];
  const groups = useCollection(securityGroups) ?? [];
  const [values, bind] = useFields({
    name: queryParam('again'),
    image: (ready?.find(({ id }) => id === queryParam('image')) ?? ready?.[0])?.id ?? '',
    flavor: (sizes.find(({ name }) => name === queryParam('size')) ?? sizes[0])?.id ?? '',
    network: nets?.[0]?.id ?? '',
    key: keys[0]?.name ?? '',
    publicKey: '',
    count: '1',
    bootGib: '',
    securityGroup: '',
    userData: '',
  });
  const { key, publicKey, count } = values;
  const spec = {
    ...values,
    image: among(ready, values.image),
    flavor: among(sizes, values.flavor),
    bootGib: bootsVolume ? values.bootGib : '',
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
    await createServer(spec);
  };
  return (
    <FormDialog
      title={w.forms.server}
      submit={submit}
      disabled={!(spec.image && spec.flavor && spec.network)}
      errors={key === importKey ? { publicKey: /key ?pair|public.key/i } : {}}
    >
      {[serverKinds, images, flavors, networks, keyPairs].map((of, at) => (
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
      <Choice label={p.servers.image} options={ready ?? []} {...bind('image')} value={spec.image} />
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
        options={(nets ?? []).map((one) => ({
          ...one,
          detail: one['router:external'] ? p.servers.outer : undefined,
        }))}
        {...bind('network')}
      />
      {nets?.length === 0 && <p class="notice">{p.servers.noNetworks}</p>}
      <Choice
        label={p.servers.key}
        options={[
          ...keys,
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
          <Field
            label={p.servers.bootVolume}
            hint={p.servers.bootVolumeHint}
            type="number"
            min={1}
            {...bind('bootGib')}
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
          [
            'openstack',
            'server',
            'create',
            ...option('--image', nameIn(ready, spec.image)),
            ...option('--flavor', nameIn(sizes, spec.flavor)),
            ...option('--network', nameIn(nets, spec.network)),
            ...spec.hypervisorTypes.flatMap((type) => option('--hint', `hypervisor_type=${type}`)),
            ...optional('--key-name', spec.key),
            ...optional('--security-group', spec.securityGroup),
            ...optional('--boot-from-volume', spec.bootGib),
            ...optional('--user-data', spec.userData && 'user-data.txt'),
            ...(count === '1' ? [] : ['--min', count, '--max', count]),
            '--wait',
            ...operands(spec.name || 'NAME'),
          ],
        ]}
        send={() => createServer(spec)}
      />
      {/* The estimate is for one server with the flavor's own disk. */}
      <Price of={flavor && count === '1' && spec.bootGib === '' ? [priced(flavor)] : []} />
    </FormDialog>
  );
}

/** Falls back to the first option if the choice does not fit this kind of server. */
const among = (all: readonly Named[] | undefined, id: string): string =>
  (all?.find((one) => one.id === id) ?? all?.[0])?.id ?? '';

const priced = ({ name: flavor, vcpus, ram, disk }: Flavor): Priced => ({
  kind: 'server',
  facts: { flavor, vcpus, memory_mib: ram, disk_gib: disk, ephemeral_gib: 0, state: 'running' },
});

/** Derives a name from the public key's comment, with only the characters that the API accepts. */
function keyNameIn(publicKey: string): string {
  const [, , ...comment] = publicKey.trim().split(/\s+/);
  return comment.join(' ').replace(/[^\w .@-]/g, '-') || 'key';
}
