/** The project's shared folders. Their snapshots and backups are on the pages of their volumes. */

import {
  changeShare,
  createShare,
  deleteShare,
  type Share,
  shares,
} from '../../api/volumes/shares.ts';
import { option, optional } from '../../command-arguments.ts';
import { Commands } from '../../components/command.tsx';
import { CodeBlock } from '../../components/copy.tsx';
import { Dialog, showDialog } from '../../components/dialog.tsx';
import { Checkbox, Field, splitList, useFields } from '../../components/fields.tsx';
import { confirmedDelete, FormDialog } from '../../components/form.tsx';
import { Page } from '../../components/layout.tsx';
import { SizeField } from '../../components/size-field.tsx';
import { State } from '../../components/state.tsx';
import { nameColumn, Table, textColumn } from '../../components/table.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { go } from '../../routes.ts';
import { sizeIn } from '../../sizes.ts';

const kinds = {
  available: 'good',
  starting: 'working',
  deleting: 'working',
  unavailable: 'bad',
} as const;

export function Shares({ id }: { readonly id: string | undefined }) {
  const rows = useCollection(shares);
  const shown = rows?.find((one) => one.id === id);
  return (
    <Page title={w.nav.shares} create={{ label: w.forms.share, form: <ShareForm /> }}>
      <Table<Share>
        rows={rows}
        source={shares}
        hasFilter
        empty={['folder', p.shares.empty]}
        columns={[
          nameColumn('folder', (row) => `/shares/${row.id}`),
          {
            title: w.status,
            sort: (row) => row.status,
            cell: (row) => <State word={p.shares.states[row.status]} kind={kinds[row.status]} />,
          },
          { title: w.size, sort: (row) => row.size, cell: (row) => <bdi>{row.size} GiB</bdi> },
          textColumn('SMB', (row) => (row.smb ? w.enabled : w.disabled)),
          textColumn('NFS', (row) => row.nfs?.networks.join(', ') ?? w.disabled),
        ]}
        actions={(row) => [
          { label: w.edit, run: () => showDialog(<ShareForm share={row} />) },
          { label: p.shares.snapshots, needs: 'nothing', run: () => go(`/volumes/${row.id}`) },
          confirmedDelete(row.name, p.shares.deleteWhy, () => deleteShare(row.id)),
        ]}
      />
      {shown && <HowToMount share={shown} />}
    </Page>
  );
}

const HowToMount = ({ share: { name, problem, smb, nfs } }: { readonly share: Share }) => (
  <Dialog title={name} close={() => go('/shares')}>
    {problem && <p role="alert">{problem}</p>}
    {smb && (
      <>
        <p>{p.shares.smbHint}</p>
        {smb.port === 445 && <CodeBlock text={smb.path.replaceAll('/', '\\')} />}
        <CodeBlock
          text={`mount -t cifs ${smb.path} /mnt -o port=${smb.port},username=ACCESS_KEY`}
        />
      </>
    )}
    {nfs && (
      <>
        <p>{p.shares.nfsFor(nfs.networks.join(', '))}</p>
        <CodeBlock text={`mount -t nfs4 ${nfs.path} /mnt -o port=${nfs.port},nosuid,nodev`} />
      </>
    )}
    {!smb && !nfs && <p>{p.shares.closed}</p>}
  </Dialog>
);

function ShareForm({ share }: { readonly share?: Share }) {
  const [values, bind, , changed] = useFields({
    name: share?.name ?? '',
    size: `${share?.size ?? 10} GiB`,
    smb: share?.smb !== null,
    networks: share?.nfs?.networks.join(', ') ?? '',
    encrypted: false,
  });
  const { size, smb, networks } = share ? changed : values;
  const spec = {
    ...(size !== undefined && { size: sizeIn('GiB', size) }),
    ...(smb !== undefined && { smb }),
    ...(networks !== undefined && { networks: splitList(networks) }),
  };
  const { name, encrypted } = values;
  const submit = () =>
    share ? changeShare(share.id, spec) : createShare({ ...spec, name, encrypted });
  const command = [
    ...['pileus', 'share', share ? 'set' : 'create', name || 'NAME'],
    ...option('--size', `${sizeIn('GiB', values.size)}GiB`),
    ...optional('--nfs', splitList(values.networks).join() || (share ? 'none' : '')),
    ...(values.smb ? (share ? ['--smb'] : []) : ['--no-smb']),
    ...(encrypted ? ['--encrypt'] : []),
  ];
  return (
    <FormDialog
      title={share?.name ?? w.forms.share}
      button={share ? w.save : w.forms.share}
      submit={submit}
    >
      {!share && <Field label={w.name} hint={p.shares.nameHint} {...bind('name')} focus required />}
      <SizeField
        label={w.size}
        hint={p.shares.sizeHint}
        step="GiB"
        min={share?.size ?? 1}
        {...bind('size')}
        required
      />
      <Checkbox label={p.shares.smb} {...bind('smb')} />
      <Field label={p.shares.networks} hint={p.shares.networksHint} {...bind('networks')} isCode />
      {!share && <Checkbox label={p.shares.encrypt} {...bind('encrypted')} />}
      <Commands lines={[command]} send={submit} />
    </FormDialog>
  );
}
