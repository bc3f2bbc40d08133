/** Where one begins: what goes on, what needs somebody, and how much is used. */
import { isOperator, isStorageOnly } from '../../api/session.ts';
import { w } from '../../words/index.ts';
import { FirstSteps } from './first-steps.tsx';
import { HealthLine } from './health-line.tsx';
import { Needs } from './needs.tsx';
import { Now } from './now.tsx';
import { Uses } from './uses.tsx';

export const Home = () => (
  <>
    <div class="title">
      <h1>{w.home.title}</h1>
      {isOperator() && <HealthLine />}
      <a class="button main" href={isStorageOnly() ? '/files?new' : '/servers?new'}>
        {isStorageOnly() ? w.forms.container : w.forms.server}
      </a>
    </div>
    <FirstSteps />
    <div class="home">
      <div>
        <Needs />
        <Now />
      </div>
      <Uses />
    </div>
  </>
);
