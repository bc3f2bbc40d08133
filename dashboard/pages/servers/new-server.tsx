/** The form of a new server: a name is all that must be typed. */
import { useSignal } from '@preact/signals';
import { createKeyPair, createServer, type Flavor, flavors, keyPairs } from '../../api/compute.ts';
import { images } from '../../api/images.ts';
import { networks } from '../../api/network.ts';
import type { Priced } from '../../api/usage/costs.ts';
import { operands, option } from '../../command-words.ts';
import { Command } from '../../components/command.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Choice, Field } from '../../components/form.tsx';
import { Price } from '../../components/price.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { report } from '../../components/toasts.tsx';
import { gib, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { place } from '../../routes.ts';

/** Choices that are no key of the user's. */
const noKey = '';
const newKey = '+';

export function NewServer({ close }: { readonly close: () => void }) {
  const ready = useCollection(images)?.filter(({ status }) => status === 'active');
  const sizes = useCollection(flavors);
  const nets = useCollection(networks)?.filter(({ subnets }) => subnets.length > 0);
  const keys = useCollection(keyPairs);
  // A page that leads here may know some of it.
  const { query } = place.value;
  const name = useSignal(query.get('name') ?? '');
  const chosen = useSignal<{ image?: string; size?: string; net?: string; key?: string }>({});
  const publicKey = useSignal('');
  const isBusy = useSignal(false);

  const wantedImage = chosen.value.image ?? query.get('image');
  const image = ready?.find(({ id }) => id === wantedImage) ?? ready?.[0];
  const size =
    sizes?.find(({ id }) => id === chosen.value.size) ??
    sizes?.find((one) => one.name === query.get('size')) ??
    sizes?.[0];
  const net = nets?.find(({ id }) => id === chosen.value.net) ?? nets?.[0];
  const key = chosen.value.key ?? keys?.[0]?.name ?? noKey;
  const keyName = key === newKey ? keyNameIn(publicKey.value) : key;
  const set = (change: typeof chosen.value) => {
    chosen.value = { ...chosen.value, ...change };
  };

  const isWhole = image !== undefined && size !== undefined && net !== undefined;
  const wanted = {
    name: name.value,
    imageRef: image?.id ?? '',
    flavorRef: size?.id ?? '',
    network: net?.id ?? '',
    ...(keyName === noKey ? {} : { key_name: keyName }),
  };
  const create = async (event: Event) => {
    event.preventDefault();
    isBusy.value = true;
    try {
      if (key === newKey) await createKeyPair(keyName, publicKey.value.trim());
      await createServer(wanted);
      close();
    } catch (error) {
      report(error);
      isBusy.value = false;
    }
  };

  return (
    <Dialog title={w.forms.server} close={close}>
      <form onSubmit={create}>
        {[images, flavors, networks, keyPairs].map((of, at) => (
          <LoadProblem key={at} of={of} />
        ))}
        <Field
          label={p.servers.name}
          value={name.value}
          set={(value) => (name.value = value)}
          focus
          required
        />
        {ready?.length === 0 && (
          <p class="empty">
            {p.servers.noImages} <a href="/images">{p.images.title}</a>
          </p>
        )}
        <Choice
          label={p.servers.image}
          options={ready ?? []}
          value={image?.id}
          set={(id) => set({ image: id })}
        />
        <Choice
          label={p.servers.size}
          options={(sizes ?? []).map(({ id, name: of, vcpus, ram, disk }) => ({
            id,
            name: of,
            detail: p.servers.sizeOf(vcpus, gib(ram), disk),
          }))}
          value={size?.id}
          set={(id) => set({ size: id })}
        />
        {nets?.length === 0 && <p class="empty">{p.servers.noNetworks}</p>}
        <Choice
          label={p.servers.network}
          options={(nets ?? []).map((one) => ({
            id: one.id,
            name: one.name,
            ...(one['router:external'] ? { detail: p.servers.outer } : {}),
          }))}
          value={net?.id}
          set={(id) => set({ net: id })}
        />
        <Choice
          label={p.servers.key}
          options={[
            ...(keys ?? []).map(({ name: of }) => ({ id: of, name: of })),
            { id: noKey, name: p.servers.noKey },
            { id: newKey, name: p.servers.newKey },
          ]}
          value={key}
          set={(id) => set({ key: id })}
        />
        {key === newKey && (
          <Field
            label={p.servers.publicKey}
            hint={p.servers.publicKeyHint}
            value={publicKey.value}
            set={(value) => (publicKey.value = value)}
            rows={3}
            focus
            required
          />
        )}
        <Command
          line={[
            ...['openstack', 'server', 'create', ...option('--image', image?.name ?? '')],
            ...[...option('--flavor', size?.name ?? ''), ...option('--network', net?.name ?? '')],
            ...(keyName === noKey ? [] : option('--key-name', keyName)),
            ...['--wait', ...operands(name.value || 'NAME')],
          ]}
          send={() => createServer(wanted)}
        />
        <Price of={size === undefined ? [] : [priced(size)]} />
        <button type="submit" class="main" disabled={isBusy.value || !isWhole}>
          {p.servers.create}
        </button>
      </form>
    </Dialog>
  );
}

/** As it is charged while it runs. */
const priced = ({ name: flavor, vcpus, ram, disk }: Flavor): Priced => ({
  kind: 'server',
  facts: { flavor, vcpus, memory_mib: ram, disk_gib: disk, ephemeral_gib: 0, state: 'running' },
});

/** What stands behind the key, usually its owner and machine; the API takes letters, digits and a few signs. */
function keyNameIn(publicKey: string): string {
  const [, , ...comment] = publicKey.trim().split(/\s+/);
  return comment.join(' ').replace(/[^\w .@-]/g, '-') || 'key';
}
