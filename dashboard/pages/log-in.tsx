/** The log-in form, with second factor and single sign-on. */

import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { isLocked, Problem, sessionKey } from '../api/http.ts';
import { offerFactor } from '../api/second-factor.ts';
import { currentSession, logIn, type SignOn, signOns } from '../api/session.ts';
import {
  type Enrolment,
  FactorEnrolment,
  newCodes,
  RecoveryCodes,
} from '../components/factor-enrolment.tsx';
import { Field, FieldError, useFields } from '../components/fields.tsx';
import { Form } from '../components/form.tsx';
import { report } from '../components/toasts.tsx';
import { w } from '../i18n/index.ts';
import { currentLocation } from '../routes.ts';

export function LogIn() {
  const known = currentSession.value?.user.name ?? '';
  const [{ passcode, ...credentials }, bind] = useFields({
    username: known,
    password: '',
    passcode: '',
  });
  const needsPasscode = useSignal(false);
  const enrolment = useSignal<Enrolment>();
  const submit = async () => {
    try {
      await logIn(needsPasscode.value ? { ...credentials, passcode } : credentials);
    } catch (error) {
      const code = error instanceof Problem ? error.code : '';
      if (code === 'passcode-wanted') needsPasscode.value = true;
      else if (code === 'enrolment-wanted') {
        const { username: name, password } = credentials;
        const owner = { name, password, domain: { name: 'Default' } };
        enrolment.value = { owner, offer: await offerFactor(owner) };
      } else if (code !== 'log-in-refused') throw error;
      else throw new FieldError('password', needsPasscode.value ? w.factor.wrong : w.log.wrong);
    }
  };
  const enrolled = () => {
    enrolment.value = undefined;
    needsPasscode.value = true;
  };
  if (newCodes.value !== undefined) return <RecoveryCodes />;
  if (enrolment.value !== undefined)
    return (
      <div class="stack">
        <p>{w.factor.required}</p>
        <FactorEnrolment {...enrolment.value} onDone={enrolled} />
      </div>
    );
  return (
    <div class="stack">
      <Form button={w.log.in} submit={submit}>
        <Field
          label={w.log.user}
          hint={w.hints.user}
          {...bind('username')}
          autocomplete="username"
          focus={known === ''}
          required
        />
        <Field
          label={w.log.password}
          hint={w.hints.password}
          {...bind('password')}
          type="password"
          autocomplete="current-password"
          focus={known !== ''}
          required
        />
        {needsPasscode.value && (
          <Field
            label={w.log.passcode}
            hint={w.hints.passcode}
            {...bind('passcode')}
            autocomplete="one-time-code"
            focus
            required
          />
        )}
      </Form>
      <SignOns />
    </div>
  );
}

/** Each provider has its own log-in page, which redirects back. */
function SignOns() {
  const all = useSignal<readonly SignOn[]>([]);
  const hasFailed = currentLocation.value.query.get('sign-on') === 'failed';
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
        // A new window keeps the state of a page whose session expired.
        <a
          key={name}
          class="button"
          href={`/sign-on/${name}?session_key=${sessionKey()}`}
          target={isLocked.value ? '_blank' : '_self'}
        >
          {w.log.by(title)}
        </a>
      ))}
    </>
  );
}
