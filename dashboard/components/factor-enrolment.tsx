/** Shows a new second factor's QR code, takes a first passcode, and shows the recovery codes. */
import { signal } from '@preact/signals';
import { hasStatus } from '../api/http.ts';
import { enrolFactor, type FactorOffer, type Owner } from '../api/second-factor.ts';
import { w } from '../i18n/index.ts';
import { CodeBlock, Copyable } from './copy.tsx';
import { Field, FieldError, useFields } from './fields.tsx';
import { Form } from './form.tsx';
import { lazy } from './lazy.tsx';
import { finishAll } from './toasts.tsx';

const QrCode = lazy(async () => (await import('./qr-code.tsx')).QrCode);

export interface Enrolment {
  readonly owner: Owner;
  readonly offer: FactorOffer;
}

/** An enrolment ends the session, so the codes are shown in the place of the session's pages. */
export const newCodes = signal<{ readonly codes: readonly string[]; onSaved(): void }>();

export function RecoveryCodes() {
  const { codes = [], onSaved } = newCodes.value ?? {};
  const submit = async () => {
    onSaved?.();
    newCodes.value = undefined;
  };
  return (
    <Form key="codes" button={w.factor.saved} submit={submit}>
      <p>{w.factor.keepCodes}</p>
      <CodeBlock text={codes.join('\n')} />
    </Form>
  );
}

export function FactorEnrolment({ owner, offer, onDone }: Enrolment & { onDone(): void }) {
  const [{ passcode }, bind] = useFields({ passcode: '' });
  const enrol = async () => {
    await finishAll();
    try {
      const { recovery_codes: codes } = await enrolFactor(owner, offer.secret, passcode);
      newCodes.value = { codes, onSaved: onDone };
    } catch (error) {
      throw hasStatus(error, 400) ? new FieldError('passcode', w.factor.wrongPasscode) : error;
    }
  };
  return (
    <Form button={w.factor.turnOn} submit={enrol}>
      <p>{w.factor.scan}</p>
      <QrCode text={offer.uri} />
      <Copyable text={offer.secret} />
      <Field
        label={w.log.passcode}
        hint={w.factor.firstPasscode}
        {...bind('passcode')}
        autocomplete="one-time-code"
        focus
        required
      />
    </Form>
  );
}
