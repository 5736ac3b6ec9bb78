<!--
  What the native executable must contain although no code refers to it. Akka.NET and Blazor do not support Native AOT,
  so a missing entry shows only at run time. The server then reports it (MissingCodeReporter), and CI fails.
-->
<Directives>
  <Application>
    <!-- Akka.NET creates its providers, actors, mailboxes, dispatchers and serializers from names in HOCON. -->
    <Assembly Name="Akka" Dynamic="Required All" />
    <Assembly Name="Akka.Persistence" Dynamic="Required All" />
    <Assembly Name="Akka.Remote" Dynamic="Required All" />

    <!-- Akka.NET looks for an app.config section when it starts. That library creates its hosts by name. -->
    <Assembly Name="System.Configuration.ConfigurationManager" Dynamic="Required All" />

    <!-- The types that Hosting/akka.conf names. -->
    <Assembly Name="PaxosStore.Node">
      <Type Name="PaxosStore.Node.Hosting.AkkaLogger" Dynamic="Required All" />
      <Type Name="PaxosStore.Node.Hosting.DiskThreadConfigurator" Dynamic="Required All" />
      <Type Name="PaxosStore.Node.Hosting.InlineExecutorConfigurator" Dynamic="Required All" />
      <Type Name="PaxosStore.Node.Hosting.TickScheduler" Dynamic="Required All" />
      <Type Name="PaxosStore.Node.Network.Wire.JoinAnswer" Dynamic="Required All" />
      <Type Name="PaxosStore.Node.Network.Wire.JoinRequest" Dynamic="Required All" />
      <Type Name="PaxosStore.Node.Disk.Journal.FileJournal" Dynamic="Required All" />
      <Type Name="PaxosStore.Node.Disk.Journal.JournalBatch" Dynamic="Required All" />
      <Type Name="PaxosStore.Node.Network.Transport.PeerTransport" Dynamic="Required All" />
      <Type Name="PaxosStore.Node.Hosting.PaxosSerializer" Dynamic="Required All" />
      <Type Name="PaxosStore.Node.Network.Wire.PeerMessage" Dynamic="Required All" />
    </Assembly>

    <!-- Blazor's router finds the pages by scanning the assembly. -->
    <Assembly Name="PaxosStore.Dashboard" Dynamic="Required All" />

    <!-- Blazor calls its hub and its JavaScript callbacks by name, and serializes their arguments by reflection. -->
    <Assembly Name="Microsoft.AspNetCore.Components" Dynamic="Required All" />
    <Assembly Name="Microsoft.AspNetCore.Components.Server" Dynamic="Required All" />
    <Assembly Name="Microsoft.AspNetCore.Components.Web" Dynamic="Required All" />

    <!-- Dialogs and overlays pass these options to JavaScript. Without its properties, an object is sent as {}. -->
    <Assembly Name="MudBlazor">
      <Type Name="MudBlazor.PointerEventsNoneOptions" Dynamic="Required All" />
      <Type Name="MudBlazor.Services.KeyInterceptorOptions" Dynamic="Required All" />
      <Type Name="MudBlazor.Services.KeyOptions" Dynamic="Required All" />
    </Assembly>

    <!-- Blazor builds these generic types at run time, so the compiler cannot see them. All reference types share
         the code for System.Object, but each value type needs its own line. -->
    <Assembly Name="Microsoft.JSInterop">
      <!-- The results of calls to JavaScript. -->
      <Type Name="Microsoft.JSInterop.Infrastructure.TaskGenericsUtil+TcsResultSetter`1[[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="Microsoft.JSInterop.Infrastructure.TaskGenericsUtil+TcsResultSetter`1[[System.Boolean, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="Microsoft.JSInterop.Infrastructure.TaskGenericsUtil+TcsResultSetter`1[[System.Int32, System.Private.CoreLib]]" Dynamic="Required All" />
      <!-- The results of calls from JavaScript. An async method without a result returns a VoidTaskResult. -->
      <Type Name="Microsoft.JSInterop.Infrastructure.TaskGenericsUtil+TaskResultGetter`1[[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="Microsoft.JSInterop.Infrastructure.TaskGenericsUtil+TaskResultGetter`1[[System.Threading.Tasks.VoidTaskResult, System.Private.CoreLib]]" Dynamic="Required All" />
    </Assembly>

    <Assembly Name="System.Text.Json">
      <!-- Classes, and collections of them. -->
      <Type Name="System.Text.Json.Serialization.Converters.ObjectDefaultConverter`1[[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.SmallObjectWithParameterizedConstructorConverter`5[[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.LargeObjectWithParameterizedConstructorConverterWithReflection`1[[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.ArrayConverter`2[[System.Object[], System.Private.CoreLib],[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.ListOfTConverter`2[[System.Collections.Generic.List`1[[System.Object, System.Private.CoreLib]], System.Private.CoreLib],[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.IEnumerableOfTConverter`2[[System.Collections.Generic.IEnumerable`1[[System.Object, System.Private.CoreLib]], System.Private.CoreLib],[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.DictionaryOfTKeyTValueConverter`3[[System.Collections.Generic.Dictionary`2[[System.String, System.Private.CoreLib],[System.Object, System.Private.CoreLib]], System.Private.CoreLib],[System.String, System.Private.CoreLib],[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <!-- Before it writes a string or a dictionary as an object, the serializer inspects each of its interfaces. -->
      <Type Name="System.Text.Json.Serialization.Converters.IEnumerableOfTConverter`2[[System.Collections.Generic.IEnumerable`1[[System.Char, System.Private.CoreLib]], System.Private.CoreLib],[System.Char, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.IEnumerableOfTConverter`2[[System.Collections.Generic.IEnumerable`1[[System.Collections.Generic.KeyValuePair`2[[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]], System.Private.CoreLib]], System.Private.CoreLib],[System.Collections.Generic.KeyValuePair`2[[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]], System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.ICollectionOfTConverter`2[[System.Collections.Generic.ICollection`1[[System.Collections.Generic.KeyValuePair`2[[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]], System.Private.CoreLib]], System.Private.CoreLib],[System.Collections.Generic.KeyValuePair`2[[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]], System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.ICollectionOfTConverter`2[[System.Collections.Generic.ICollection`1[[System.Object, System.Private.CoreLib]], System.Private.CoreLib],[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.IListOfTConverter`2[[System.Collections.Generic.IList`1[[System.Object, System.Private.CoreLib]], System.Private.CoreLib],[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.IDictionaryOfTKeyTValueConverter`3[[System.Collections.Generic.IDictionary`2[[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]], System.Private.CoreLib],[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.IReadOnlyDictionaryOfTKeyTValueConverter`3[[System.Collections.Generic.IReadOnlyDictionary`2[[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]], System.Private.CoreLib],[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.IDictionaryConverter`1[[System.Collections.IDictionary, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.IListConverter`1[[System.Collections.IList, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.IEnumerableConverter`1[[System.Collections.IEnumerable, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.ObjectDefaultConverter`1[[System.Collections.Generic.KeyValuePair`2[[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]], System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.SmallObjectWithParameterizedConstructorConverter`5[[System.Collections.Generic.KeyValuePair`2[[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]], System.Private.CoreLib],[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib],[System.Object, System.Private.CoreLib]]" Dynamic="Required All" />
      <!-- The start of a circuit. -->
      <Type Name="System.Text.Json.Serialization.Converters.EnumConverter`1[[Microsoft.AspNetCore.Components.WebRendererId, Microsoft.AspNetCore.Components.Server]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.NullableConverter`1[[System.Boolean, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.IEnumerableOfTConverter`2[[System.Collections.Generic.IEnumerable`1[[Microsoft.AspNetCore.Components.ComponentMarker, Microsoft.AspNetCore.Components.Server]], System.Private.CoreLib],[Microsoft.AspNetCore.Components.ComponentMarker, Microsoft.AspNetCore.Components.Server]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.ObjectDefaultConverter`1[[Microsoft.AspNetCore.Components.ComponentMarker, Microsoft.AspNetCore.Components.Server]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.ObjectDefaultConverter`1[[Microsoft.AspNetCore.Components.ComponentMarkerKey, Microsoft.AspNetCore.Components.Server]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.NullableConverter`1[[Microsoft.AspNetCore.Components.ComponentMarkerKey, Microsoft.AspNetCore.Components.Server]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.NullableConverter`1[[System.Int32, System.Private.CoreLib]]" Dynamic="Required All" />
      <!-- The parameters of the root component. -->
      <Type Name="System.Text.Json.Serialization.Converters.ArrayConverter`2[[Microsoft.AspNetCore.Components.Web.JSComponentConfigurationStore+JSComponentParameter[], Microsoft.AspNetCore.Components.Web],[Microsoft.AspNetCore.Components.Web.JSComponentConfigurationStore+JSComponentParameter, Microsoft.AspNetCore.Components.Web]]" Dynamic="Required All" />
      <Type Name="System.Text.Json.Serialization.Converters.ObjectDefaultConverter`1[[Microsoft.AspNetCore.Components.Web.JSComponentConfigurationStore+JSComponentParameter, Microsoft.AspNetCore.Components.Web]]" Dynamic="Required All" />
      <!-- NavigationManager.NavigateTo. -->
      <Type Name="System.Text.Json.Serialization.Converters.ObjectDefaultConverter`1[[Microsoft.AspNetCore.Components.NavigationOptions, Microsoft.AspNetCore.Components]]" Dynamic="Required All" />
      <!-- The reply to a browser event. -->
      <Type Name="System.Text.Json.Serialization.Converters.ObjectDefaultConverter`1[[System.Threading.Tasks.VoidTaskResult, System.Private.CoreLib]]" Dynamic="Required All" />
    </Assembly>

    <!-- SignalR awaits the results of hub methods, and enumerates the stream of a download, by reflection. -->
    <Assembly Name="System.Private.CoreLib">
      <Type Name="System.Threading.Tasks.ValueTask`1[[System.Boolean, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Threading.Tasks.ValueTask`1[[System.String, System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Collections.Generic.IAsyncEnumerable`1[[System.ArraySegment`1[[System.Byte, System.Private.CoreLib]], System.Private.CoreLib]]" Dynamic="Required All" />
      <Type Name="System.Collections.Generic.IAsyncEnumerator`1[[System.ArraySegment`1[[System.Byte, System.Private.CoreLib]], System.Private.CoreLib]]" Dynamic="Required All" />
    </Assembly>
  </Application>
</Directives>
