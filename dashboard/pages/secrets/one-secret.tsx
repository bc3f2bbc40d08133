/** One secret. What it holds comes when somebody asks for it, and is gone with the dialog. */
import { useSignal } from '@preact/signals';
import { findSecret, type Payload, payloadOf, type Secret } from '../../api/secrets.ts';
import { Button } from '../../components/button.tsx';
import { Commands } from '../../components/command.tsx';
import { Copied } from '../../components/copied.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { Collection, useCollection } from '../../live/collection.ts';
import { useOwn } from '../../live/use-own.ts';

interface OneSecretProps {
  readonly id: string;
  readonly close: () => void;
}

export function OneSecret({ id, close }: OneSecretProps) {
  const found = useOwn(() => new Collection<Secret>(async () => [await findSecret(id)]), id);
  const secret = useCollection(found)?.[0];
  const held = useSignal<Payload | undefined>(undefined);
  const isGone = found.problem.value?.status === 404;
  return (
    <Dialog title={secret?.name || id} close={close}>
      {isGone ? <p class="empty">{p.secrets.notThere}</p> : <LoadProblem of={found} />}
      {secret !== undefined && !isGone && (
        <>
          <Facts secret={secret} />
          {held.value === undefined ? (
            <Button
              kind="main"
              do={async () => {
                held.value = await payloadOf(id);
              }}
            >
              {p.secrets.show}
            </Button>
          ) : (
            <>
              <Copied text={held.value.text} />
              {!held.value.isText && <p class="empty">{p.secrets.inBase64}</p>}
            </>
          )}
          <Commands lines={[['openstack', 'secret', 'get', '--payload', id]]} />
        </>
      )}
    </Dialog>
  );
}

const Facts = ({ secret: { type, created, ends, users } }: { readonly secret: Secret }) => (
  <dl class="facts">
    <dt>{p.secrets.kind}</dt>
    <dd>{p.secrets.kinds[type] ?? type}</dd>
    <dt>{p.secrets.stored}</dt>
    <dd>{when(created)}</dd>
    {ends !== null && <dt>{p.secrets.ends}</dt>}
    {ends !== null && <dd>{when(ends)}</dd>}
    {users.length > 0 && <dt>{p.secrets.neededBy}</dt>}
    {users.map((user) => (
      <dd key={user.id}>
        {user.kind} <span class="number">{user.id}</span>
      </dd>
    ))}
  </dl>
);
