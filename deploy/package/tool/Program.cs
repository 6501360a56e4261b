// The full server needs Linux. Other systems get the member that keeps its data in memory.
return AppDomain.CurrentDomain.ExecuteAssemblyByName(OperatingSystem.IsLinux() ? "kvstore" : "kvstore-dev", args);
