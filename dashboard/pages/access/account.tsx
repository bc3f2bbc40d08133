/** The logged-in user's account. */

import { changePassword } from '../../api/access.ts';
import { hasStatus } from '../../api/http.ts';
import { currentSession } from '../../api/session.ts';
import { Copyable } from '../../components/copy.tsx';
import { Field, FieldError, useFields } from '../../components/fields.tsx';
import { Form } from '../../components/form.tsx';
import { Card, DetailList, Page } from '../../components/layout.tsx';
import { finishAll } from '../../components/toasts.tsx';
import { w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { SecondFactor } from './second-factor.tsx';

/** The API accepts any password unless `identity.passwordRegex` is set. */
const passwordMin = 8;

export function Account() {
  const { user, project, roles } = currentSession.value ?? {};
  const [{ current, password, repeated }, bind] = useFields({
    current: '',
    password: '',
    repeated: '',
  });
  const submit = async () => {
    if (password !== repeated) throw new FieldError('repeated', p.access.passwordsDiffer);
    await finishAll();
    try {
      await changePassword({ original_password: current, password });
    } catch (error) {
      throw hasStatus(error, 401) ? new FieldError('current', p.access.wrongPassword) : error;
    }
    // A reload drops this user's data from memory.
    currentSession.value = undefined;
    location.assign('/');
  };
  return (
    <Page title={w.nav.account}>
      <div class="columns">
        <Card title={w.details}>
          <DetailList
            of={{
              [w.log.user]: user?.name,
              ID: user && <Copyable text={user.id} />,
              [w.project]: project?.name,
              [p.access.projectId]: project && <Copyable text={project.id} />,
              [p.identity.roles]: roles?.join(', '),
            }}
          />
        </Card>
        <Card title={p.access.changePassword} hint={p.access.logInAgain}>
          <Form
            button={p.access.changePassword}
            submit={submit}
            errors={{
              password: ['password', 'password-weak', 'password-used', 'password-too-long'],
            }}
          >
            <Field
              label={p.access.currentPassword}
              hint={p.hints.currentPassword}
              type="password"
              autocomplete="current-password"
              {...bind('current')}
              required
            />
            <Field
              label={p.access.newPassword}
              hint={p.hints.newPassword}
              type="password"
              autocomplete="new-password"
              {...bind('password')}
              problem={
                [...password.trim()].length < passwordMin ? p.hints.shortPassword : undefined
              }
              required
            />
            <Field
              label={p.access.repeatPassword}
              hint={p.hints.repeated}
              type="password"
              autocomplete="new-password"
              {...bind('repeated')}
              required
            />
          </Form>
        </Card>
        {user && <SecondFactor userId={user.id} />}
      </div>
    </Page>
  );
}
