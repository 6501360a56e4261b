namespace KvStore.Server.Tests;

/// <summary>The process to kill while a member is replaced.</summary>
internal enum ReplacementVictim
{
    Command,
    Old,
    New,
    Leader,
}
