// Nearly all of these tests start members.
[assembly: Trait("Tier", "e2e")]
