/** The project's secrets. A payload is fetched only on request, and dropped with its dialog. */

import { useSignal } from '@preact/signals';
import {
  deleteSecret,
  findSecret,
  type Payload,
  payloadOf,
  type Secret,
  secrets,
  storeSecret,
  typeOf,
} from '../../api/secrets.ts';
import { option, optional } from '../../command-arguments.ts';
import { deleteAction } from '../../components/actions.tsx';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { CodeBlock, Copyable } from '../../components/copy.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Field, tomorrow, useFields } from '../../components/fields.tsx';
import { FormDialog } from '../../components/form.tsx';
import { DetailList, Empty, isMissing, Page } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import {
  nameColumn,
  numberColumn,
  Table,
  textColumn,
  timeColumn,
} from '../../components/table.tsx';
import { formatDateTime, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { go } from '../../routes.ts';

const typeText = ({ type }: Secret): string => p.secrets.kinds[type] ?? type;

export const Secrets = ({ id }: { readonly id: string | undefined }) => (
  <Page title={w.nav.secrets} create={{ label: w.forms.secret, form: <NewSecret /> }}>
    <Table<Secret>
      rows={useCollection(secrets)}
      source={secrets}
      hasFilter
      empty={['lock', p.secrets.empty]}
      columns={[
        nameColumn('lock', (row) => `/secrets/${row.id}`),
        textColumn(w.type, typeText),
        numberColumn(p.secrets.neededBy, (row) => row.users.length),
        timeColumn(w.created, (row) => row.created),
        timeColumn(p.secrets.ends, (row) => row.ends),
      ]}
      actions={(row) => [{ ...deleteAction(row, deleteSecret), disabled: isHeld(row) }]}
    />
    {id !== undefined && <SecretDetails key={id} id={id} />}
  </Page>
);

/**
 * An image stays listed after its deletion, so only the server knows whether the image needs the
 * key.
 */
const isHeld = ({ users }: Secret): boolean => users.some(({ kind }) => kind !== 'images');

function SecretDetails({ id }: { readonly id: string }) {
  const [secret, source] = useLoaded(id, () => findSecret(id));
  const payload = useSignal<Payload | undefined>(undefined);
  return (
    <Dialog title={secret?.name || id} close={() => go('/secrets')}>
      {isMissing(source) ? (
        <Empty icon="search" text={p.secrets.notThere} />
      ) : (
        <LoadProblem of={source} />
      )}
      {secret && !isMissing(source) && (
        <>
          <DetailList
            of={{
              ID: <Copyable text={id} />,
              [w.type]: typeText(secret),
              [w.created]: formatDateTime(secret.created),
              [p.secrets.ends]: secret.ends && formatDateTime(secret.ends),
              [p.secrets.neededBy]: secret.users
                .map((user) => `${user.kind} ${user.id}`)
                .join(', '),
            }}
          />
          <div>
            {payload.value ? (
              <CodeBlock text={payload.value.text} />
            ) : (
              <Button kind="main" do={async () => (payload.value = await payloadOf(id))}>
                {p.secrets.show}
              </Button>
            )}
            {payload.value?.isText === false && <small>{p.secrets.inBase64}</small>}
          </div>
          <Commands lines={[['openstack', 'secret', 'get', '--payload', id]]} />
        </>
      )}
    </Dialog>
  );
}

function NewSecret() {
  const [values, bind] = useFields({ name: '', text: '', ends: '' });
  const spec = { ...values, type: typeOf(values.text) };
  return (
    <FormDialog
      title={w.forms.secret}
      errors={{ ends: ['expiration'], text: ['payload'] }}
      submit={() => storeSecret(spec)}
    >
      <Field label={w.name} hint={p.hints.name} {...bind('name')} focus required />
      <Field
        label={p.secrets.text}
        hint={p.secrets.textHint}
        {...bind('text')}
        rows={5}
        isCode
        required
      />
      <Field
        label={p.secrets.endsOn}
        hint={p.hints.expires}
        type="date"
        min={tomorrow()}
        {...bind('ends')}
      />
      {/* A file keeps the payload out of the shell's history. */}
      <Commands
        lines={[
          [
            'openstack',
            'secret',
            'store',
            ...option('--name', spec.name || 'NAME'),
            '--secret-type',
            spec.type,
            '--payload-content-type',
            'text/plain',
            ...optional('--expiration', spec.ends),
            '--file',
            'secret.txt',
          ],
        ]}
        send={() => storeSecret({ ...spec, text: '…' })}
      />
    </FormDialog>
  );
}
