/** The guide to users. */
// @covers docs/user docs/operator
// @needs servers python3-openstackclient

import { testGuides } from './run-guides.ts';

testGuides({
  'operator/users.md': {
    after: `openstack quota show team
      openstack --os-username ada --os-password 'a new passphrase' --os-project-name team token issue`,
    prints: [/reader.*grace@Default/, /gigabytes +\| +100 /, 'expires'],
  },
});
