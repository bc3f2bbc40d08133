/** The card of the account page that turns the second factor on and off. */
import { useSignal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { hasStatus } from '../../api/http.ts';
import { hasFactor, offerFactor, removeFactor } from '../../api/second-factor.ts';
import { logOut } from '../../api/session.ts';
import { type Enrolment, FactorEnrolment } from '../../components/factor-enrolment.tsx';
import { Field, FieldError, useFields } from '../../components/fields.tsx';
import { Form } from '../../components/form.tsx';
import { Card } from '../../components/layout.tsx';
import { report } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';

export function SecondFactor({ userId }: { readonly userId: string }) {
  const isOn = useSignal<boolean>();
  const enrolment = useSignal<Enrolment>();
  const [{ password, passcode }, bind] = useFields({ password: '', passcode: '' });
  useEffect(() => {
    hasFactor(userId)
      .then((found) => {
        isOn.value = found;
      })
      .catch(report);
  }, [userId]);
  const submit = async () => {
    const owner = { id: userId, password };
    try {
      if (isOn.value) {
        await removeFactor(owner, passcode);
        isOn.value = false;
      } else enrolment.value = { owner, offer: await offerFactor(owner) };
    } catch (error) {
      throw hasStatus(error, 401) ? new FieldError('password', w.factor.wrong) : error;
    }
  };
  if (isOn.value === undefined) return null;
  return (
    <Card title={w.factor.title} hint={isOn.value ? w.factor.isOn : w.factor.isOff}>
      {enrolment.value ? (
        <FactorEnrolment {...enrolment.value} onDone={() => void logOut().catch(report)} />
      ) : (
        <Form button={isOn.value ? w.factor.turnOff : w.factor.setUp} submit={submit}>
          <Field
            label={w.factor.password}
            hint={w.factor.passwordHint}
            type="password"
            autocomplete="current-password"
            {...bind('password')}
            required
          />
          {isOn.value && (
            <Field
              label={w.log.passcode}
              hint={w.hints.passcode}
              {...bind('passcode')}
              autocomplete="one-time-code"
              required
            />
          )}
        </Form>
      )}
    </Card>
  );
}
