// These tests are in the e2e tier, because nearly all of them start members.
[assembly: Trait("Tier", "e2e")]
