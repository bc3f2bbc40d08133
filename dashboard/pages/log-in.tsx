/** Name, password and, where the user has a second factor, a one-time password. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { isLocked, Problem } from '../api/http.ts';
import { logIn, type SignOn, signOns, who } from '../api/session.ts';
import { Field } from '../components/form.tsx';
import { report, textOf } from '../components/toasts.tsx';
import { w } from '../i18n/index.ts';
import { place } from '../routes.ts';

export function LogIn() {
  const username = useSignal(who.value?.user.name ?? '');
  const password = useSignal('');
  const passcode = useSignal<string | undefined>(undefined);
  const failure = useSignal('');
  const isBusy = useSignal(false);
  const enter = async (event: Event) => {
    event.preventDefault();
    isBusy.value = true;
    failure.value = '';
    try {
      await logIn({
        username: username.value,
        password: password.value,
        ...(passcode.value === undefined ? {} : { passcode: passcode.value }),
      });
    } catch (error) {
      const code = error instanceof Problem ? error.code : '';
      if (code === 'passcode-wanted') passcode.value = '';
      else failure.value = code === 'log-in-refused' ? w.log.wrong : textOf(error);
    } finally {
      isBusy.value = false;
    }
  };
  return (
    <form class="log-in" onSubmit={enter}>
      <Field
        label={w.log.user}
        value={username.value}
        set={(value) => (username.value = value)}
        autocomplete="username"
        focus={username.value === ''}
        required
      />
      <Field
        label={w.log.password}
        value={password.value}
        set={(value) => (password.value = value)}
        type="password"
        autocomplete="current-password"
        focus={username.value !== ''}
        required
      />
      {passcode.value !== undefined && (
        <Field
          label={w.log.passcode}
          value={passcode.value}
          set={(value) => (passcode.value = value)}
          autocomplete="one-time-code"
          focus
          required
        />
      )}
      {failure.value !== '' && (
        <p class="problem" role="alert">
          {failure.value}
        </p>
      )}
      <button type="submit" class="main" disabled={isBusy.value}>
        {w.log.in}
      </button>
      <SignOns />
      <small>{w.log.hint}</small>
    </form>
  );
}

/** Providers have pages of their own, and lead back here. */
function SignOns() {
  const all = useSignal<readonly SignOn[]>([]);
  const hasFailed = place.value.query.get('sign-on') === 'failed';
  useEffect(() => {
    signOns()
      .then((found) => {
        all.value = found;
      })
      .catch(report);
  }, []);
  return (
    <>
      {hasFailed && (
        <p class="problem" role="alert">
          {w.log.signOnFailed}
        </p>
      )}
      {all.value.map(({ name, title }) => (
        // What is under way on a page that was locked goes on there.
        <a
          key={name}
          class="button wide"
          href={`/sign-on/${name}`}
          target={isLocked.value ? '_blank' : '_self'}
        >
          {w.log.by(title)}
        </a>
      ))}
    </>
  );
}
