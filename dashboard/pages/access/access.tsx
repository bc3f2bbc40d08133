/** What people and programs log in with, and configuration files with it. */
import { useSignal } from '@preact/signals';
import {
  type ApplicationCredential,
  addressOf,
  applicationCredentials,
  createCredential,
  createS3Key,
  deleteCredential,
  deleteS3Key,
  type S3Key,
  s3Keys,
} from '../../api/access.ts';
import { deleteKeyPair, keyPairs } from '../../api/compute.ts';
import { isStorageOnly } from '../../api/session.ts';
import { operands } from '../../command-words.ts';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { Copied } from '../../components/copied.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { Field } from '../../components/form.tsx';
import { InlineForm } from '../../components/inline-form.tsx';
import { shownMax } from '../../components/more.tsx';
import { Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { deleteLater, isDeleting } from '../../live/pending-deletes.ts';
import { awsOf, cloudsYamlOf, openrcOf, rcloneOf } from './configurations.ts';

/** Named files, each with its text. */
type Texts = Readonly<Record<string, string>>;

export function Access() {
  const shown = useSignal<Texts | undefined>(undefined);
  return (
    <>
      <div class="title">
        <h1>{p.access.title}</h1>
      </div>
      <div class="sections">
        <Programs show={(texts) => (shown.value = texts)} />
        <S3Keys show={(texts) => (shown.value = texts)} />
        {!isStorageOnly() && <SshKeys />}
      </div>
      {shown.value !== undefined && (
        <Dialog title={p.access.configuration} close={() => (shown.value = undefined)}>
          {Object.entries(shown.value).map(([name, text]) => (
            <div key={name} class="field">
              <h3>{name}</h3>
              <Copied text={text} />
            </div>
          ))}
        </Dialog>
      )}
    </>
  );
}

/** Nobody has so many of these, but programs that never take theirs away. */
const Rest = ({ of = [] }: { readonly of: readonly unknown[] | undefined }) =>
  of.length > shownMax ? <p>{p.buckets.first(shownMax)}</p> : null;

interface ShowProps {
  readonly show: (texts: Texts) => void;
}

function Programs({ show }: ShowProps) {
  const all = useCollection(applicationCredentials)?.filter(({ id }) => !isDeleting(id));
  const name = useSignal('');
  const create = async () => {
    const made: ApplicationCredential = await createCredential(name.value);
    const identity = await addressOf('identity');
    name.value = '';
    show({ openrc: openrcOf(made, identity), 'clouds.yaml': cloudsYamlOf(made, identity) });
  };
  return (
    <section>
      <h2>{p.access.programs}</h2>
      <p class="empty">{p.access.programsWhy}</p>
      <LoadProblem of={applicationCredentials} />
      <ul class="rows">
        {all?.slice(0, shownMax).map((one) => (
          <li key={one.id}>
            <Name of={one.name} />
            <Button
              label={p.access.delete(one.name)}
              do={() => deleteLater(one, (isClosing) => deleteCredential(one.id, isClosing))}
            >
              ✕
            </Button>
          </li>
        ))}
      </ul>
      <Rest of={all} />
      <InlineForm button={p.access.create} do={create} disabled={name.value === ''}>
        <Field label={p.access.name} value={name.value} set={(value) => (name.value = value)} />
      </InlineForm>
      <Commands
        lines={[
          ['openstack', 'application', 'credential', 'create', ...operands(name.value || 'NAME')],
        ]}
        send={() => createCredential(name.value)}
      />
    </section>
  );
}

function S3Keys({ show }: ShowProps) {
  const all = useCollection(s3Keys)?.filter(({ id }) => !isDeleting(id));
  const configure = async (key: S3Key) => {
    const address = await addressOf('s3');
    show({ [p.access.shell]: awsOf(key, address), 'rclone.conf': rcloneOf(key, address) });
  };
  return (
    <section>
      <h2>{p.access.s3}</h2>
      <LoadProblem of={s3Keys} />
      <ul class="rows">
        {all?.slice(0, shownMax).map((key) => (
          <li key={key.id}>
            <Button kind="link" label={p.access.show(key.access)} do={() => configure(key)}>
              <span class="number">{key.access}</span>
            </Button>
            <Button
              label={p.access.delete(key.access)}
              do={() =>
                deleteLater({ id: key.id, name: key.access }, (isClosing) =>
                  deleteS3Key(key.id, isClosing),
                )
              }
            >
              ✕
            </Button>
          </li>
        ))}
      </ul>
      <Rest of={all} />
      <Button do={async () => configure(await createS3Key())}>{p.access.newS3}</Button>
      <Commands lines={[['openstack', 'ec2', 'credentials', 'create']]} send={createS3Key} />
    </section>
  );
}

function SshKeys() {
  const all = useCollection(keyPairs)?.filter(({ id }) => !isDeleting(id));
  return (
    <section>
      <h2>{p.access.ssh}</h2>
      <LoadProblem of={keyPairs} />
      <ul class="rows">
        {all?.slice(0, shownMax).map((key) => (
          <li key={key.id}>
            <span>
              <Name of={key.name} /> <small class="number">{key.fingerprint}</small>
            </span>
            <Button
              label={p.access.delete(key.name)}
              do={() =>
                deleteLater({ id: key.id, name: key.name, isReused: true }, (isClosing) =>
                  deleteKeyPair(key.name, isClosing),
                )
              }
            >
              ✕
            </Button>
          </li>
        ))}
      </ul>
      <Rest of={all} />
      <small>{p.access.sshWhy}</small>
    </section>
  );
}
