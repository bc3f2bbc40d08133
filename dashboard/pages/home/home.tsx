/** Where one begins: what goes on, what needs somebody, and how much is used. */
import { isOperator, isStorageOnly } from '../../api/session.ts';
import { w } from '../../i18n/index.ts';
import { Attention } from './attention.tsx';
import { FirstSteps } from './first-steps.tsx';
import { HealthLine } from './health-line.tsx';
import { QuotaUsage } from './quotas.tsx';
import { RecentActivity } from './recent.tsx';

export const Home = () => (
  <>
    <div class="title">
      <h1>{w.home.title}</h1>
      {isOperator() && <HealthLine />}
      <a class="button main" href={isStorageOnly() ? '/buckets?new' : '/servers?new'}>
        {isStorageOnly() ? w.forms.bucket : w.forms.server}
      </a>
    </div>
    <FirstSteps />
    <div class="home">
      <div>
        <Attention />
        <RecentActivity />
      </div>
      <QuotaUsage />
    </div>
  </>
);
